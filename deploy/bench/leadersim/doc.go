// Package leadersim measures what the events of a fleet cost its leader. It runs the real master, view, replicated
// state, built-in schedulers and network map against scripted agents, on one goroutine and in simulated time.
//
// The leader's work takes no simulated time. Counts therefore do not depend on the machine, and slow code cannot hide
// behind larger batches. The transport, Raft, heartbeats and the HTTP APIs are not simulated.
package leadersim
