// Package netmap defines the network map: the nodes, address blocks and virtual IPs of the cluster network. The leader
// builds the map, and every node keeps a copy in a file. The tunnel, the DNS server and the ingress proxy read that
// file, so they keep working without a leader and while the daemon is down.
//
// The package is linked into muster-net and must stay small.
package netmap
