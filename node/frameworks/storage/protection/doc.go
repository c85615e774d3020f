// Package protection holds the requests and reports that the catalog exchanges with the worker, and the decisions about
// backups and standby copies that need no copy's record.
//
//	pass.go, arrangement.go   what the worker is asked to do, and what it reports
//	seeds.go                  the earlier copies from which a transfer starts
//	due.go                    when the next pass is due, and the next attempt at a backup
//	newest.go                 the copy that a recovery uses
//	backups.go                when a schedule fires; backupqueue.go limits how many backups run
//	search.go                 which of the existing backups a new volume waits for
package protection
