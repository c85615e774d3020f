// Package mover runs on the leader. It executes the moves, restores and backups that the service scheduler has stored,
// by sending requests to the nodes that have the volumes, and reports the results back. It has no persistent state.
package mover
