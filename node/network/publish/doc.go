// Package publish opens the published ports of services on a node, and forwards their traffic into the cluster network.
//
// The forwarder is a companion process, so that it keeps working while the daemon restarts. It runs only while some
// service publishes a port. It relays the connections that the kernel does not translate (Config.Forwards). It prefers an
// instance on its own node, which can see the client's IPv4 address. Otherwise it connects to the service's virtual IP, so
// the kernel chooses the instance. A mail server's port refuses the outside clients whose addresses the instance would
// not see. A range of ports has no sockets, so only the nodes with an instance serve it.
package publish
