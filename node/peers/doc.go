// Package peers provides one node's knowledge of the cluster: which nodes exist, their names, the leader, and which
// nodes may vote. It also forwards requests for data that only another node has.
package peers
