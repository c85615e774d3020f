// Package nodehistory records when each node was offline, restarted, rebooted or upgraded.
//
// The leader compares the mesh's directory with the stored records. It therefore needs no report from the nodes, and
// continues after an election. The records are in the replicated state, so that they can be read while the node is
// offline. Nothing is observed while the cluster has no leader.
package nodehistory
