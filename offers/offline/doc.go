// Package offline defines the labels with which a framework sets a task's behavior on an agent that has no leader, and
// with which the agent later reports what happened.
package offline
