// Package replica replicates the network map from the leader to the other nodes. It splits a map into small entries, so
// that only changed entries are sent, even after a reconnection or a leader change. The package does no I/O.
package replica
