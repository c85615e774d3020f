// Package csi is the leader's side of CSI volumes. Its Catalog stores volumes and their claims in the replicated
// state, tracks the nodes' plugins, and directs the controller plugins. A node's side is isolate/volume/csi, whose
// DESIGN.md covers both.
package csi
