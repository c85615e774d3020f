// Package lag measures recent scheduling delays, so that timeouts can grow under load and shrink again afterwards. It
// follows the local health idea of Lifeguard (Dadgar, Phillips and Currey, 2018): a process that is itself running late
// must not declare its peers dead.
//
// The package starts no goroutines or timers. Callers report how late their own timers and messages are, so the
// measurement costs nothing in an idle process.
package lag
