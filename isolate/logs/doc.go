// Package logs rotates the output files of containers. A task writes directly to its file, and old data is moved from
// the start of that file to NAME.1, NAME.2 and so on while the task keeps writing. The package touches only those
// files, starts no goroutines and never waits for the task.
package logs
