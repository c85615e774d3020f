// Package conntrack reads and deletes the IPv4 flows in the kernel's connection tracking table.
//
// A busy machine tracks hundreds of thousands of flows. Unlike package netlink, this package lets the kernel filter them
// by protocol, and never holds the whole table in memory.
package conntrack
