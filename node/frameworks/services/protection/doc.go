// Package protection decides what happens to the copies and backups of volumes: it holds the records of standby copies,
// moves, restores and scheduled backups, and chooses their next steps. The service scheduler applies the decisions, and
// package mover transfers the data.
//
//	steps.go        the next step of a move, restore or recovery
//	standby.go      where a standby copy may be, which copies get passes, and which are obsolete
//	seeds.go        the earlier copies from which a transfer starts
//	due.go          when the next pass is due, and the next attempt at a backup
//	readiness.go    whether a recovery from a standby copy would work
//	newest.go       the copy or backup that a recovery uses
//	backups.go      when a schedule fires, and which instances then need a backup; backupqueue.go limits how many run
//	search.go       which of the existing backups a new service waits for
package protection
