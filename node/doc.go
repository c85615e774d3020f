// Package node assembles one node of a cluster: the peer-to-peer mesh, the Raft quorum member, the master that runs
// while the node is the leader, the agent that runs tasks, and the gateway that serves HTTP. It wires these components
// together and implements the policies that span several of them: how the node is configured, which functions its role
// allows, and how nodes join and leave.
package node
