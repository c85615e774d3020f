// Package nodesettings stores profiles of node settings in the cluster, and rolls them out. It contains both the
// leader's and the node's part. See DESIGN.md.
package nodesettings
