// Package storage records where the volumes of a Compose project are stored. It compares that record with the
// deployed definitions and with the directories on the nodes, and plans moves and deletions. It does no I/O.
package storage
