// Package network is the daemon's part of the cluster network. On the leader it allocates addresses and builds the
// network map. On every node it follows the map, saves it, and applies it to the machine. Packets never pass through
// this package on a direct path: the kernel and the muster-net process carry them.
package network
