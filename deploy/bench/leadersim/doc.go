// Package leadersim measures what the events of a fleet cost its leader. It runs the real master, view, replicated
// state, built-in schedulers and network map against scripted agents, on one goroutine and in simulated time.
//
// The leader's work takes no simulated time, or a fixed time per event in an Overload. Counts therefore do not depend
// on the machine, and slow code cannot hide behind larger batches. The transport, Raft and the HTTP APIs are not
// simulated, and only an Overload has heartbeats.
package leadersim
