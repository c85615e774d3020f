// Package placement matches a service or job definition against an offer. The result is either the operations that
// launch a task, or the reason why the offer is unsuitable. All built-in schedulers use the package to launch tasks,
// and to check that a submitted definition can be launched.
//
// The package does no I/O, starts no goroutine and reads no clock.
package placement
