// Package cluster configures the kernel for the cluster network: the tunnel device, the node's address and routes,
// virtual IPs and packet filters. It makes the kernel's configuration match a Spec, and knows nothing about services or
// other nodes. It does not handle packets itself, so the configuration keeps working while the daemon is down.
package cluster
