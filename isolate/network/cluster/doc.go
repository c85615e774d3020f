// Package cluster configures the kernel for the cluster network: the tunnel device, the node's address and routes,
// virtual IPs and packet filters. It makes the kernel match a Spec, and knows nothing of services or other nodes. It
// never reads or writes the tunnel device, and everything that it creates keeps working while the daemon is down.
package cluster
