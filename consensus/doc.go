// Package consensus replicates the cluster state (registry.State) with Raft.
//
// A Quorum is this node's Raft server. It owns the log and the snapshots on disk, applies committed operations to the
// state, and notifies the node when it becomes the leader. On the leader it also manages the Raft membership, following
// the decisions of package elect. Members are either voters or standbys, which are non-voters that replicate the log.
// Every node runs a Quorum; on a node that is not a member, it stays idle until a leader adds the node.
//
// The package makes no decisions about agents, frameworks or offers, and uses the mesh only through a dialer and a
// listener.
package consensus
