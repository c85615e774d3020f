// Package problems decides what is wrong with a cluster. Find applies rules to a Snapshot, and a Tracker adds the
// problems that only show over time. The package does no I/O, starts no goroutine and reads no clock.
package problems
