// Package diagnose explains the state of the cluster network to operators. It defines the responses of the endpoints
// under /muster/v1/network, and derives problems and suggested fixes from them. It also checks the connectivity from a
// node to another node or to a service. Only Prober sends packets, and nothing in this package changes the network.
package diagnose
