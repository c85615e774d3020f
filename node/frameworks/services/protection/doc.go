// Package protection decides what happens to the copies and backups of volumes: it holds the records of standby copies,
// moves, restores and scheduled backups, and chooses their next steps. The service scheduler applies the decisions, and
// package mover transfers the data.
package protection
