// Package paths is the daemon's side of the tunnel. It keeps the muster-net process running, carries the encrypted
// packets for which that process has no direct path over the mesh, and reports how each peer is reached.
//
// p2p/tunnel/DESIGN.md describes the whole tunnel.
package paths
