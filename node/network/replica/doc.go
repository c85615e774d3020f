// Package replica replicates the network map from the leader to the other nodes. It splits a map into small entries,
// so that only the entries that have changed are sent, also after a reconnection or a change of leader. The package
// does no I/O.
package replica
