// Package cni attaches containers to networks through Container Network Interface plugins. It passes plugins the same
// metadata as Mesos does.
package cni
