// Package recovery compares a recovered state with what the nodes report, and decides which instances are provably
// current and which must wait for the operator. It changes no instance: the service scheduler applies its decisions.
package recovery
