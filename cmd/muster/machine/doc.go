// Package machine assembles the components that run and measure tasks on this machine.
package machine
