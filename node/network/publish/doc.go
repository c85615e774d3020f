// Package publish opens the published ports of services on a node, and forwards their traffic into the cluster network.
//
// The forwarder is a companion process, so that it keeps working while the daemon restarts. It runs only while some
// service publishes a port. It uses ordinary sockets instead of NAT rules, because a socket cannot take a port away
// from another program on the machine. It prefers an instance on its own node, which can see the client's address.
// Otherwise it connects to the service's virtual IP, so the kernel chooses the instance. A mail server's port refuses
// the outside clients whose addresses the instance would not see.
package publish
