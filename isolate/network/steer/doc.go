// Package steer delivers the traffic for an address and port to a chosen socket, whichever sockets are bound there.
//
// It uses an eBPF socket lookup program, which needs Linux 5.9. Unlike NAT, that leaves the packets unchanged, so
// firewall rules for the port still apply, and it leaves nothing behind when the process exits.
package steer
