// Package files serves sandboxes, task output and the daemon's log to authorized callers. Nothing that a task creates
// in its sandbox can be used to read files outside it.
package files
