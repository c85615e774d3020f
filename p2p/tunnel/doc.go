// Package tunnel holds the parts of the cluster network's WireGuard tunnel that the daemon needs: the node's key and
// the protocol between the daemon and the tunnel process. The tunnel itself is in package engine, which is linked only
// into muster-net.
package tunnel
