// Package view maintains a read-only model of the cluster, built from the events that the master publishes. The leader
// has a view, and so does every peer that is serving reads.
//
// The view serves /state, the GET_* calls and event streams, so that reads do not load the master's goroutine. The view
// never modifies the protobuf messages that it holds.
package view
