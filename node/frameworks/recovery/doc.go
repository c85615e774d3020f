// Package recovery holds the stored state of a recovery from a snapshot: what the nodes have reported, the operations
// that wait for a confirmation, and the differences that a user has to resolve. Package storage decides about the
// volumes, and the service scheduler about the tasks.
package recovery
