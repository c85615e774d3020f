package services

import (
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
)

// newRunningFleet returns a fleet whose first deployment has finished.
func newRunningFleet(t *testing.T, nodes int, fields string) *globalFleet {
	f := newGlobalFleet(t, nodes, fields)
	for range 3 {
		for _, host := range f.hosts {
			f.advance(host)
		}
	}
	f.run("wait 1m")
	return f
}

func TestRejectionReplansAWave(t *testing.T) {
	f := newRunningFleet(t, 10,
		`"upgradeStrategy":{"minimumHealthCapacity":0.9,"maximumOverCapacity":0,"rollout":{"waves":[{"percent":50}]}}`)
	f.run(`change /g :: {"cmd":"1"}`)
	sv := f.service()
	var next string // a node of the wave that still runs the old version
	for _, host := range f.hosts {
		if _, i := f.taskOn(host); sv.canaryIndexes[i.Index] && i.Killed.IsZero() {
			next = host
		}
	}

	f.s.reject(f.now, sv, &rejection{Cause: "too many errors"})
	f.s.Tick(f.now)
	task, _ := f.taskOn(next)
	f.run("is " + task + " FAILED")
	f.wait(5)
	f.advance(next)
	if _, i := f.taskOn(next); i == nil || sv.definitionOf(i).Cmd != "0" {
		t.Errorf("the instance on %s has not restarted with the old version: %+v", next, i)
	}
}

func TestRestoreClosesASlotThatWaitsInTheBacklog(t *testing.T) {
	f := newRunningFleet(t, 1, volumeField+byHalves)
	w := moveWorld{f.world}
	sv, host := f.service(), f.hosts[0]
	f.run(`change /g :: {"cpus":8}`)
	f.advance(host) // the task stops
	f.advance(host) // the node has too few CPUs for the next one
	if !sv.scope.backlog.has("agent-"+host) || sv.starts() != 1 {
		t.Fatalf("the node does not wait in the backlog: %s", f.log)
	}

	request := storage.MoveRequest{Kind: storage.Restore, Service: "/g", Archive: "/backups/g"}
	_, err := f.s.Storage().StartMove(f.now, request, []placement.Machine{w.machine(host, roomyOffer)})
	w.must(err)
	f.advance(host)
	if sv.scope.backlog.has("agent-" + host) {
		t.Error("the node waits in the backlog while its volume is restored")
	}
	w.report(storage.Copied)
	f.s.Tick(f.now)
	if !sv.isSwitching(0) || sv.starts() > 0 {
		t.Errorf("in the phase %s, %d tasks wait for offers, want none", w.move().Phase, sv.starts())
	}
}
