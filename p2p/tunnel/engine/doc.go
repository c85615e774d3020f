// Package engine is the WireGuard tunnel of the cluster network. It sets up a peer when the first packet to or from
// that peer appears, and then looks for a direct UDP path. While there is no direct path, the daemon relays the
// packets.
//
// Only muster-net links this package. ../DESIGN.md describes the protocol.
package engine
