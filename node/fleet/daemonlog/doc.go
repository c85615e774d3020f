// Package daemonlog keeps a size-limited copy of the daemon's log in its data directory, so that the log can be read
// remotely wherever it is sent, and after a crash.
package daemonlog
