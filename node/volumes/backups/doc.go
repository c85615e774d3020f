// Package backups names backups, and decides from a list of names which one is the latest and which ones have expired.
// It does no I/O and reads no clock.
package backups
