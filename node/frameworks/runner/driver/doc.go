// Package driver implements the part of the Mesos scheduler protocol that all built-in schedulers share: the
// framework's roles, reviving and suppressing offers, task reconciliation, and inverse offers. It also collects a
// scheduler's calls and registry writes until the runner takes them.
//
// Like the schedulers that use it, a Driver does no I/O, starts no goroutine and reads no clock.
package driver
