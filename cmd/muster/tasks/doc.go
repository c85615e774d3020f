// Package tasks implements the commands that run, stop and inspect tasks and frameworks.
package tasks
