// Faults runs a cluster of real daemons under a seeded schedule of faults while frameworks and operators use it, and
// then checks the recorded history:
//
//	go run ./deploy/faults --seed 7 --duration 10m --nodes 5
//
// It needs root and bin/muster. If an invariant is violated, it exits with status 1 and keeps the directory with the
// history and the daemons' logs.
package main
