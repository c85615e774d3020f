// Package storage owns the volumes of services and jobs, and every copy of them. It decides which copy is live, whether
// a task may mount it, and when copies are made, moved, backed up and deleted. It does no I/O, starts no goroutine, reads
// no clock, and imports no scheduler. DESIGN.md has the table of a copy's states.
//
//	copy.go, volume.go   what the catalog holds
//	table.go             how each observation changes a copy's state and trust
//	observe.go           the one function that applies the nodes' reports to it
//	switch.go            the one function that changes which copy is live
//	mount.go             the one function that says whether a task may mount it
//	judge.go             which copy is current after a restored snapshot
//	moverequests.go      how a move, a restore or a recovery starts
//	moveadvance.go       each of them, step by step; movesteps.go decides, and moveswitch.go switches
//	service.go           what the catalog asks of a scheduler
//	records.go           the stored form
package storage
