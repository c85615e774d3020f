// Package network implements the step that sets up a container's network: loopback only, muster's built-in bridge, or
// CNI networks. It creates the network namespace, keeps it alive with a mount below the node's directory, and writes
// the container's hosts, hostname and resolv.conf files.
package network
