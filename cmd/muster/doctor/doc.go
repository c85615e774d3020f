// Package doctor diagnoses a node: its membership, machine and daemon, and the daemon's view of the cluster. It changes
// nothing.
package doctor
