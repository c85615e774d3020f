// Package bridge implements muster's built-in container network: a Linux bridge with a private IPv4 subnet, a veth pair
// for each container, masquerading and port mapping. It uses only netlink and nftables. The bridge exists only while
// containers use it.
package bridge
