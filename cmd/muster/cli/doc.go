// Package cli connects commands to a cluster node. It provides the address and credential flags, constructors for
// commands that call a node, and user-facing error messages.
package cli
