// Package profile defines the node settings that a cluster stores, and decides which values a node gets and how far a
// rollout has come. It does no I/O. Package nodesettings stores and delivers the values.
package profile
