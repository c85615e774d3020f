// Package join admits nodes to a cluster. A joining node first verifies that the member it contacted belongs to the
// token's cluster, and then proves that it holds the token. The member forwards the request to the leader, which admits
// or rejects the node.
//
// Members also renew their certificates through the leader. A member that has lost contact with the cluster can use a
// token to find the other members.
package join
