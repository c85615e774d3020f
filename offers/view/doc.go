// Package view maintains a read-only model of the cluster from the events that the core (the master's state machine)
// publishes. The leader keeps a view, and so does every peer that is serving reads. The view serves /state, the GET_*
// calls and event streams, so that reads never reach the goroutine that makes decisions. It never modifies the messages
// that it holds.
package view
