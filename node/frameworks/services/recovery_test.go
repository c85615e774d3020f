package services

import (
	"slices"
	"testing"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
	"muster/offers/registry"
)

// recoverState passes the stored entries through Recover, and starts a new leader.
func (w moveWorld) recoverState() {
	w.take()
	state := registry.NewState()
	for key, value := range w.entries {
		w.must(state.Apply(registry.UpdateEntriesOp(&registry.Entry{Store: new(Store), Key: &key, Value: value})))
	}
	writes, err := Recover(w.now, state, nil)
	w.must(err)
	w.must(state.Apply(registry.UpdateEntriesOp(writes...)))
	w.entries = state.Entries(Store)
	w.steps("lead")
}

func TestRecoveryHoldsRetentionUntilConfirmed(t *testing.T) {
	w := newMoveWorld(t)
	w.steps(`change /db :: {"backup":{"schedule":"* * * * *","to":"/backups","keep":2}}`)
	w.recoverState()
	want := func(keep, open int) {
		t.Helper()
		if got := w.s.Storage().Backups()[0].Backup.Keep; got != keep || w.s.OpenDifferences() != open {
			t.Fatalf("got keep %d and %d open differences, want %d and %d", got, w.s.OpenDifferences(), keep, open)
		}
	}
	w.steps("wait 1m", "wait 1s", "lead")
	want(0, 1)
	_, err := w.s.ResolveDifference(w.now, recovery.DifferenceID(recovery.HeldRetention, ""), true, nil)
	w.must(err)
	w.steps("wait 1m", "wait 1s")
	want(2, 0)
	w.steps("lead")
	want(2, 0)
}

func TestCanceledWipeKeepsTheGeneration(t *testing.T) {
	w := newMoveWorld(t).beginLastPass()
	w.report(storage.Finalized)
	w.wantLaunch("b", 3)
	id := w.s.services["/db"].volume.InstanceAt(0).ID()
	w.must(w.s.Storage().WipeVolumes(w.now, id, nil))
	w.steps("is db#2 KILLED")
	w.s.Storage().CancelWipe(w.now, id)
	w.must(w.s.Storage().WipeVolumes(w.now, id, w.reservations())) // the agent has not registered since the move
	if got := w.describeCopy(id); got.State != storage.Wiping || got.Generation != 3 {
		t.Errorf("got %+v, want a DESTROY that expects the generation 3", got)
	}
}

func TestOutdatedWipeIsReportedAsOrphan(t *testing.T) {
	w := newMoveWorld(t)
	v := w.s.Storage().Volumes(nil)[0]
	w.must(w.s.Storage().WipeVolumes(w.now, v.Instance, nil))
	w.steps("is db#1 KILLED")
	for orphans, reported := range []uint64{1, 3} {
		histories := placement.Histories{v.Role + "/" + v.Volumes[0].ID: {Generation: &reported}}
		machines := []placement.Machine{w.reservations()[0].WithHistories(histories)}
		w.cluster.Unoffered = func() []placement.Machine { return machines }
		w.steps("wait 5s")
		if got := w.s.Differences(machines); len(got) != orphans {
			t.Errorf("generation %d: got the differences %+v, want %d orphans", reported, got, orphans)
		}
	}
}

func TestSecondRecoveryKeepsHeldOperations(t *testing.T) {
	w := newMoveWorld(t)
	w.must(w.s.Storage().WipeVolumes(w.now, w.s.Storage().Volumes(nil)[0].Instance, nil))
	for n := range 2 {
		if w.recoverState(); len(w.s.HeldOperations()) != 1 {
			t.Errorf("recovery %d holds %+v, want the wipe", n+1, w.s.HeldOperations())
		}
	}
}

func TestRecoveryWaitsForReadmittedWorkerUntilDiscarded(t *testing.T) {
	w := newMoveWorld(t)
	w.recoverState()
	wantHold := func(want bool) {
		t.Helper()
		w.cluster.ReadmittedWorkers = func() map[string]string { return map[string]string{"peer": "shop"} }
		w.steps("wait 1m", "wait 2h")
		if why := w.s.services["/db"].volume.MayMount(1).Reason; (why != "") != want {
			t.Fatalf("got the hold %q, want one: %v", why, want)
		}
		w.steps("lead")
	}
	wantHold(true)
	wantHold(true)
	_, err := w.s.ResolveDifference(w.now, recovery.DifferenceID(recovery.AwaitedNode, "peer"), false, nil)
	w.must(err)
	wantHold(false)
}

func TestRecoveryStopsWaitingForRemovedWorker(t *testing.T) {
	w := newMoveWorld(t)
	w.recoverState()
	w.cluster.ReadmittedWorkers = func() map[string]string { return map[string]string{"peer": "shop"} }
	for _, removed := range []bool{false, true} {
		w.cluster.IsRemoved = func(string) bool { return removed }
		w.steps("wait 1m", "wait 2h")
		if why := w.s.services["/db"].volume.MayMount(1).Reason; (why == "") != removed {
			t.Errorf("removed: %v: got the hold %q", removed, why)
		}
		if hosts := w.s.AwaitedHosts(); slices.Contains(hosts, "shop") == removed {
			t.Errorf("removed: %v: got the awaited hosts %q", removed, hosts)
		}
	}
}

func TestOnlyNewVolumesWaitForAwaitedNodes(t *testing.T) {
	w := newMoveWorld(t)
	awaited := []string{"shop"}
	w.cluster.AwaitedNodes = func() []string { return awaited }
	refuses := func(index int) bool {
		return w.s.recoverer.refuseForRecovery(w.now, w.s.services["/db"], index, "a", "a")
	}
	if refuses(0) || !refuses(1) {
		t.Errorf("refuses the index with volumes: %v, and the new one: %v", refuses(0), refuses(1))
	}
	if deadline := w.s.Deadline(); deadline.IsZero() || deadline.After(w.now.Add(agents.PollInterval)) {
		t.Errorf("the placement is repeated at %v, want within %v", deadline, agents.PollInterval)
	}
	awaited = nil
	if refuses(1) {
		t.Error("the new index still waits")
	}
}

func TestHeldRestoreKeepsItsKey(t *testing.T) {
	w := newMoveWorld(t)
	r := storage.MoveRequest{Kind: storage.Restore, Service: "/db", Archive: "/backups", KeySecret: "old-key"}
	_, err := w.s.Storage().StartMove(w.now, r, w.machines("b"))
	w.must(err)
	w.recoverState()
	w.must(w.s.repeat(w.now, w.s.HeldOperations()[0], w.machines("b")))
	if got := w.move().KeySecret; got != r.KeySecret {
		t.Errorf("got the key secret %q, want %q", got, r.KeySecret)
	}
}
