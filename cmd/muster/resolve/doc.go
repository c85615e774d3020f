// Package resolve finds the agent or machine that a command-line argument refers to.
package resolve
