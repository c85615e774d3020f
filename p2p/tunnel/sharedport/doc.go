// Package sharedport lets the daemon's QUIC transport and the tunnel process listen on the same UDP port. Both bind it
// with SO_REUSEPORT, and a classic BPF program makes the kernel choose the socket by the first byte of each datagram.
package sharedport
