// Package tally counts the leader's messages and actions in the same way as the Mesos master's metrics. It derives the
// counts from the core's inputs and effects, so that the core needs no counters.
package tally
