// Package services decides what runs for the services that users have defined: which tasks
// are launched on which offers, which are killed, and in what order a change is carried out.
// It does no I/O, starts no goroutine and reads no clock; its facts are entries of the
// registry, and what it wants done are calls of the Mesos scheduler API.
package services
