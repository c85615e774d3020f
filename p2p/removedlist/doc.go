// Package removedlist computes and applies the difference between two lists of removed members. A list is a JSON array
// of distinct peer IDs, which gains IDs at its end and loses the oldest ones.
//
// The package works on the encoded lists, so that serving a change takes time only in proportion to that change.
package removedlist
