// Package nodehistory records when each node was offline, restarted, rebooted or upgraded.
//
// The leader compares the mesh's directory with the stored records. It therefore needs no report from the nodes, and
// continues after an election. The records are in the replicated state, so that they can be read while the node is
// offline. While the cluster has no leader, the voters note which members they lose, and report them to the next
// one. The history of a removed member stays until its events expire.
package nodehistory
