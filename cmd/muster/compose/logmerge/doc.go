// Package logmerge reads a container's standard output and standard error as one sequence of lines. Containers write
// directly to their files, so the order and the times come from the node's samples of the files' lengths.
package logmerge
