// Package lag estimates how late events have recently been, so that timeouts can grow under load and shrink again
// afterwards. It follows the local health idea of Lifeguard (Dadgar, Phillips and Currey, 2018): a process that is
// itself running late must not blame its peers.
//
// The package starts no goroutine and sets no timer. Its users report the lateness of timers and messages that they
// already wait for, so an idle process pays nothing for the estimate.
package lag
