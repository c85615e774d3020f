// Package p2p connects the nodes of one cluster in an authenticated mesh. A Mesh chooses which peers to connect to,
// announces this node's record and (on the leader) its leadership, and applies the announcements of other nodes. The
// subpackages implement the lower layers, which DESIGN.md describes.
//
// The package knows nothing about Mesos, Raft or the contents of streams. It does not elect the leader; it only spreads
// the result.
package p2p
