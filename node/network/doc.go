// Package network is the daemon's part of the cluster network. On the leader, it allocates addresses and builds the
// network map. On every node, it receives the map from the leader, saves it, and applies it to the machine. The kernel
// and the muster-net process carry the actual traffic.
package network
