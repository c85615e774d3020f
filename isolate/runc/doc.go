// Package runc runs containers with libcontainer. Each container has its own shim process, which outlives the daemon.
// The Driver does not link libcontainer, and can rebuild all of its in-memory state from its directory.
package runc
