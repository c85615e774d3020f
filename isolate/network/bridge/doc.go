// Package bridge implements muster's built-in container network: a Linux bridge, a veth pair for each container,
// masquerading and port mapping. A container's address comes from the node's blocks in the cluster network, or from a
// private subnet. The package uses only netlink and nftables. The bridge exists only while containers use it.
package bridge
