// Package placement turns an offer and a definition into the operations that launch a task, or into the reason why
// the offer is unsuitable. All built-in schedulers use it, both to launch tasks and to check that a definition can be
// launched before they accept it.
//
// It does no I/O, starts no goroutine and reads no clock.
package placement
