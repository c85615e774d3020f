// Command muster-net runs a node's tunnel and DNS server. It is embedded in muster, which starts it, and it keeps
// running while the daemon restarts. Users do not run it.
//
// Every node runs one, so it must stay small: it links no protobuf, libp2p or HTTP code.
package main
