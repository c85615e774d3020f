// Package preview requests and prints the nodes that a change affects, in the same way for all commands.
package preview
