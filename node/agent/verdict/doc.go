// Package verdict determines the terminal state, reason and message that a framework receives for a task, following
// Mesos.
package verdict
