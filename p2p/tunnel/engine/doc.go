// Package engine is the WireGuard tunnel of the cluster network. It creates a peer when the first packet to or from it
// appears, finds a direct UDP path to it, and hands packets to the daemon while there is none.
//
// Only muster-net links this package. ../DESIGN.md describes the protocol.
package engine
