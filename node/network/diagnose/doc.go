// Package diagnose explains the state of the cluster network to operators. It defines the responses of the endpoints
// under /muster/v1/network, derives problems and their fixes from them, and checks the way from one node to another
// node or to a service. Only Prober sends packets, and nothing here changes the network.
package diagnose
