// Package datadir declares every kind of file in a node's data directory, and handles damaged files before the daemon
// reads them. It never deletes the content of a record.
package datadir
