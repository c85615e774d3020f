// Package volumeops holds the records of moves, restores and scheduled backups, and decides their next steps. The
// service scheduler applies the decisions, and package mover transfers the data.
package volumeops
