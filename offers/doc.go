// Package offers implements the Mesos master's logic as a state machine. A Master holds all agents, frameworks, tasks
// and offers on the leader, and decides which framework may use which resources. It performs no I/O, starts no
// goroutines and reads no clock, so the same inputs always produce the same effects.
package offers
