// Package ordering stops a node's containers when its machine shuts down, and decides when they may start afterwards.
// It follows Compose's depends_on among the node's own tasks, and needs no leader.
package ordering
