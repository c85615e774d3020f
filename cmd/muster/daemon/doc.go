// Package daemon implements the commands that operate on a local node directory. They create or join a cluster, run the
// daemon, and recover or clean up a stopped node.
package daemon
