// Package paths is the daemon's side of the tunnel. It keeps the muster-net process running and reports how each peer
// is reached. When muster-net has no direct path to a peer, this package relays the encrypted packets over the mesh.
//
// p2p/tunnel/DESIGN.md describes the whole tunnel.
package paths
