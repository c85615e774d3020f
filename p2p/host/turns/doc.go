// Package turns has the streams of a TCP connection take turns, so that on a thin line a pulse or a small call
// waits behind a few kilobytes of a large transfer. Yamux alone queues all that a stream's window allows, 256 KB
// or more, and the kernel's buffer takes as much: seconds in which the peer seems dead. Only the sender changes.
package turns
