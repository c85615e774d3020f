// Package cluster implements the commands that manage the cluster itself: nodes, membership, the quorum and
// maintenance.
package cluster
