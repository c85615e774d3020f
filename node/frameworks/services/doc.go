// Package services is the scheduler for long-running services. It decides which tasks to launch on which offers,
// which to kill, and in what order to deploy a change. It does no I/O, starts no goroutine and reads no clock: its
// state is a set of registry entries, and its output is calls of the Mesos scheduler API.
package services
