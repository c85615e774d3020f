// Package resolve finds the nodes, agents and machines that command-line arguments refer to, and reads their state.
package resolve
