// Package ipam allocates the addresses of the cluster network: blocks for nodes, and virtual IPs for names. A State is
// the leader's working copy of its entries in the replicated state. The package does no I/O and reads no clock.
package ipam
