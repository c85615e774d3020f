package services

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
)

// newBackedUpWorld has /db running on the node a, as the task db#1, with one scheduled backup.
func newBackedUpWorld(t *testing.T, mode, onLoss string) moveWorld {
	w := moveWorld{newWorld(t)}
	w.steps("nodes a")
	w.createBackedUp(mode, onLoss)
	w.s.Storage().FinishBackupSearch(w.now, w.s.Storage().BackupSearches()[0], nil)
	w.steps("offer a"+moveResources, "is db#1 RUNNING", "wait 61s")
	w.s.Storage().FinishBackup(w.now, "/db", 0, protection.BackupResult{Source: w.s.Storage().Backups()[0].Instance, Lineage: "first"})
	return w
}

// replaceNode declares the node a gone, and adds the agent b under the same host name.
func (w moveWorld) replaceNode() moveWorld {
	w.steps("nodes b")
	w.members[0].Info.Hostname = new("a")
	w.steps("wait 5s", "is db#1 GONE_BY_OPERATOR")
	return w
}

func (w moveWorld) wantStart(offered string, want bool) {
	w.t.Helper()
	if got := w.steps("wait 61s", "offer "+offered+moveResources); strings.Contains(got, "launch") != want {
		w.t.Fatalf("got\n%swant a launch: %v", got, want)
	}
}

func (w moveWorld) restore(on string) {
	w.t.Helper()
	r := storage.MoveRequest{Kind: storage.Restore, Service: "/db", Index: new(0), Archive: "/backups"}
	target := w.machine(on, moveResources)
	_, err := w.s.Storage().StartMove(w.now, r, []placement.Machine{target})
	w.must(err)
}

func (w moveWorld) finishRestoreOfLost() {
	w.t.Helper()
	restored := w.move().Secondary.ID()
	w.report(storage.Copied)
	w.wantStart("b:a", true)
	all := slices.DeleteFunc(w.s.Storage().Volumes(nil), func(v storage.VolumeSet) bool { return v.State == storage.Wiping })
	if len(all) != 1 || all[0].Instance != restored || all[0].State != storage.InUse {
		w.t.Errorf("got the volumes %+v, want only the restored one, in use", all)
	}
}

func inBothModes(t *testing.T, onLoss string, test func(*testing.T, moveWorld)) {
	for _, mode := range []string{"replicated", "global"} {
		t.Run(mode, func(t *testing.T) { test(t, newBackedUpWorld(t, mode, onLoss).replaceNode()) })
	}
}

func TestLostVolumeWaitsUntilItIsWiped(t *testing.T) {
	inBothModes(t, "wait", func(t *testing.T, w moveWorld) {
		w.wantStart("b:a", false)
		w.steps("lead")
		w.wantStart("b:a", false)
		if b := w.s.Storage().Backups()[0]; b.State != storage.Lost || b.Due || !strings.Contains(b.Error, "muster volume restore") {
			t.Errorf("got the backup status %+v, want the loss and its remedy", b)
		}
		if st, _, _ := w.s.Service(w.now, "/db"); !strings.Contains(st.Refusals[0].Text, "has lost its volume") {
			t.Errorf("got the refusals %+v, want the loss", st.Refusals)
		}
		if q := w.s.Storage().BackupQuery("/db", 0); q.Lineage != "first" {
			t.Errorf("got the query %+v, want the lineage of the lost volume", q)
		}
		w.steps("destroy db#1")
		w.wantStart("b:a", true)
		w.steps("is db#2 RUNNING", "is db#2 GONE_BY_OPERATOR")
		if q := w.s.Storage().BackupQuery("/db", 0); q.Lineage != "" {
			t.Errorf("got the query %+v for another volume", q)
		}
	})
}

func TestLostVolumeOutlastsScalingAndTheBackupField(t *testing.T) {
	w := newBackedUpWorld(t, "replicated", "wait").replaceNode()
	w.steps("scale /db 0", `change /db force :: {"instances":1,"backup":null}`, "is db#1 GONE_BY_OPERATOR")
	w.wantStart("b:a", false)
	w.restore("b")
	w.wantStart("b:a", false)
	w.finishRestoreOfLost()
}

func TestLostVolumeIsRestoredAutomaticallyAndNeverStartsEmpty(t *testing.T) {
	inBothModes(t, "restore", func(t *testing.T, w moveWorld) {
		w.wantStart("b:a", false)
		w.report(storage.FailedPermanently)
		if w.wantStart("b:a", false); w.move().Phase != storage.Failed {
			t.Fatalf("got %+v, want the failed restore to stay", w.move())
		}
		w.must(w.s.Storage().CancelMove(w.now, w.move().ID))
		w.wantStart("b:a", false)
		w.steps("lead")
		w.finishRestoreOfLost()
	})
}

func TestGlobalServiceWaitsOnTheReplacementOfAnUnreachableNode(t *testing.T) {
	w := newBackedUpWorld(t, "global", "restore")
	w.steps("nodes a=unreachable b c", "is db#1 UNREACHABLE")
	if w.wantStart("b:a", false); len(w.s.Storage().Moves()) > 0 {
		t.Error("a restore has started although the node may return")
	}
	w.wantStart("c", true)
}

func TestGlobalInstanceIsRestoredOnItsNode(t *testing.T) {
	w := newBackedUpWorld(t, "global", "wait")
	if got, want := w.s.Storage().BackupQuery("/db", 0), (backups.Query{Node: "a"}); got != want {
		t.Errorf("got the query %+v, want %+v", got, want)
	}
	w.restore("a")
	w.steps("offer a" + moveResources)
	w.report(storage.Copied)
	w.steps("is db#1 KILLED")
	w.wantStart("a", false)
	w.steps("nodes a b") // the service now waits for offers
	w.wantStart("a", false)
	w.report(storage.Finalized)
	w.wantStart("a", true)
	if m := w.move(); m.Phase != storage.Switched || m.Current.ID() == m.Source || m.Secondary.ID() != m.Source {
		t.Errorf("got %+v, want new volumes, and the previous ones retained", m)
	}
}

func TestGlobalRestoreWaitsForRestartsButNotForUnreachableNodes(t *testing.T) {
	w := newBackedUpWorld(t, "global", "wait")
	w.steps("nodes a b", "wait 5s", "offer b"+moveResources)
	w.restore("a")
	w.steps("offer a" + moveResources)
	if w.report(storage.Copied); w.move().Phase != storage.Ready {
		t.Errorf("got the phase %s while another instance is starting", w.move().Phase)
	}
	if w.steps("is db#2 UNREACHABLE"); w.move().Phase != storage.Stopping {
		t.Errorf("the restore waits for an unreachable node: %s", w.move().Waiting)
	}
}

func (w moveWorld) declareReplacement(successor string) {
	w.cluster.Replacement = func(string, string) (string, bool) { return successor, true }
}

func TestVolumeIsRestoredOnlyOnTheDeclaredReplacement(t *testing.T) {
	inBothModes(t, "wait", func(t *testing.T, w moveWorld) {
		w.declareReplacement("another")
		if w.wantStart("b:a", false); len(w.s.Storage().Moves()) > 0 {
			t.Fatal("a restore has started on a node that only has the same hostname")
		}
		w.declareReplacement("agent-b")
		w.wantStart("b:a", false)
		w.finishRestoreOfLost()
	})
}

// startRollout begins an update of /db that enlarges its volume.
func (w moveWorld) startRollout(wave, container string) {
	w.steps(`change /db force :: {"cmd":"new","upgradeStrategy":{"rollout":{"waves":[` + wave + `]}},"container":{` +
		container + `"volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":200}}]}}`)
}

func (w moveWorld) wantCommand(want string) {
	w.t.Helper()
	sv := w.s.services["/db"]
	if got := sv.definitionOf(sv.volume.InstanceAt(0)).Cmd; got != want || !sv.inRollout() {
		w.t.Errorf("the instance runs %q, want %q; in a rollout: %v", got, want, sv.inRollout())
	}
}

func TestReplacedMachineIsRestoredWithItsVersionDuringARollout(t *testing.T) {
	w := newBackedUpWorld(t, "global", "wait")
	w.startRollout(`{"manual":true}`, "")
	w.steps("is db#1 KILLED", "offer a"+moveResources, "offer a"+moveResources, "offer a"+moveResources)
	w.steps("is db#2 RUNNING", "pause /db", "nodes b")
	w.members[0].Info.Hostname = new("a")
	w.declareReplacement("agent-b")
	w.steps("wait 5s", "is db#2 GONE_BY_OPERATOR")
	w.wantStart("b:a", false)
	if w.steps("lead"); w.move().Secondary.Volumes[0].Size != 200 {
		t.Errorf("got %+v, want the size of the new version", w.move().Secondary.Volumes)
	}
	w.finishRestoreOfLost()
	w.wantCommand("new")
}

func TestRestoreBeforeItsWaveDoesNotNeedTheNewImage(t *testing.T) {
	w := newBackedUpWorld(t, "global", "wait")
	w.s.EnablePulls()
	w.startRollout(`{"labels":{"ring":"pilot"}}`, `"docker":{"image":"missing"},`)
	w.restore("a")
	w.steps("offer a" + moveResources)
	if w.report(storage.Copied); w.move().Phase != storage.Stopping {
		t.Fatalf("the restore waits: %s", w.move().Waiting)
	}
	w.steps("is db#1 KILLED")
	w.report(storage.Finalized)
	w.wantStart("a", true)
	w.wantCommand("serve")
}

func TestReplacedVolumeWithoutBackupDoesNotStartEmpty(t *testing.T) {
	for _, mode := range []string{"replicated", "global"} {
		for _, state := range []string{"GONE_BY_OPERATOR", "UNKNOWN"} {
			t.Run(mode+"/"+state, func(t *testing.T) {
				w := newBackedUpWorld(t, mode, "wait")
				w.declareReplacement("agent-b")
				w.steps(`change /db force :: {"backup":null}`, "is db#1 FAILED", "nodes b", "wait 5s")
				w.wantStart("b:a", false)
				w.steps("is db#1 "+state, "lead")
				if w.wantStart("b:a", false); w.s.Storage().Volumes(nil)[0].State != storage.Lost {
					t.Errorf("got %+v, want a lost volume", w.s.Storage().Volumes(nil))
				}
				w.steps("destroy db#1")
				w.wantStart("b:a", true)
			})
		}
	}
}

func TestLostInstanceIsRestoredWhileCanariesAwaitPromotion(t *testing.T) {
	for _, mode := range []string{"replicated", "global"} {
		t.Run(mode, func(t *testing.T) {
			w := newBackedUpWorld(t, mode, "restore")
			w.steps(`change /db force :: {"cmd":"new","upgradeStrategy":{"canary":1}}`)
			if !w.replaceNode().s.services["/db"].inCanary() {
				t.Fatal("the update does not await promotion")
			}
			if w.wantStart("b:a", false); len(w.s.Storage().Moves()) == 0 {
				t.Fatal("no restore has started")
			}
			w.finishRestoreOfLost()
		})
	}
}

func TestGlobalInstanceKeepsItsVolumeWhileItsNodeDoesNotMatch(t *testing.T) {
	w := newBackedUpWorld(t, "global", "restore")
	before := w.s.Storage().Volumes(nil)[0].Instance
	w.steps(`change /db force :: {"constraints":[["hostname","IS","typo"]]}`, "is db#1 KILLED", "wait 1h", "lead")
	w.wantStart("a", false)
	w.steps(`change /db force :: {"constraints":[]}`)
	if w.wantStart("a", true); w.s.services["/db"].volume.InstanceAt(0).ID() != before {
		t.Errorf("got the volumes %+v, want %s", w.s.Storage().Volumes(nil), before)
	}
}

func TestLostCanaryIsNotRestoredWithTheStableVersion(t *testing.T) {
	w := newBackedUpWorld(t, "global", "restore")
	w.steps(`change /db force :: {"cmd":"new","upgradeStrategy":{"canary":1}}`, "is db#1 KILLED")
	w.wantStart("a", true)
	w.steps("is db#2 RUNNING", "nodes b")
	w.members[0].Info.Hostname = new("a")
	w.steps("wait 5s", "is db#2 GONE_BY_OPERATOR")
	if w.wantStart("b:a", false); len(w.s.Storage().Moves()) > 0 {
		t.Error("a restore has started")
	}
}

func TestRestoreOnReplacementWaitsForItsSettings(t *testing.T) {
	inBothModes(t, "wait", func(t *testing.T, w moveWorld) {
		w.declareReplacement("agent-b")
		w.wantStart("b:a", false)
		for _, want := range []string{storage.Copying, storage.Failed} {
			if w.report(storage.FailedPermanently); w.move().Phase != want {
				t.Fatalf("got the phase %s, want %s", w.move().Phase, want)
			}
			w.steps("wait 20m")
		}
	})
}

func TestRestoreOnReplacementFailsImmediatelyWithoutACommonBackup(t *testing.T) {
	inBothModes(t, "wait", func(t *testing.T, w moveWorld) {
		w.declareReplacement("agent-b")
		w.wantStart("b:a", false)
		w.report(storage.NoCommonBackup)
		if got := w.move().Phase; got != storage.Failed {
			t.Errorf("got the phase %s, want %s", got, storage.Failed)
		}
	})
}

func TestRejoinedNodeRunsTheAttachedVolumeAndNotTheSpare(t *testing.T) {
	for _, mode := range []string{"replicated", "global"} {
		for _, swap := range []bool{false, true} { // covers both orders of the IDs
			w := newBackedUpWorld(t, mode, "wait")
			first := w.copyOn("a")
			w.steps("destroy db#1", "is db#1 KILLED")
			w.s.Storage().CancelWipe(w.now, first)
			w.wantStart("a", true)
			want, task := w.copyOn("a"), "db#2"
			if !swap {
				want = first
			}
			for n, id := range slices.Compact([]string{first, want}) {
				w.steps("is " + task + " RUNNING")
				w.must(w.s.Storage().AttachVolumes(w.now, id, 0, asUsed(w.reservations())))
				w.steps("is " + task + " KILLED")
				w.wantStart("a", true)
				task = fmt.Sprint("db#", n+3)
			}
			w.steps("is "+task+" RUNNING", "nodes b")
			w.members[0].Info.Hostname = new("a")
			for _, i := range w.s.services["/db"].sortedInstances() {
				w.steps("wait 5s", "is "+w.names[i.Task]+" GONE_BY_OPERATOR")
			}
			if lost := w.s.Storage().Backups(); mode == "global" && (len(lost) != 1 || lost[0].Instance != want) {
				t.Errorf("got the losses %+v, want only that of the attached volume", lost)
			}
			w.reserved["agent-b"] = w.reserved["agent-a"]
			w.cluster.Unoffered = func() []placement.Machine { return w.machines("b") }
			w.steps("wait 61s", "offer b:a"+moveResources, "wait 61s", "offer b:a"+moveResources)
			if w.wantCopies("in use on a", "spare on a"); w.s.instance(want).Dormant {
				t.Errorf("the %s service runs on its spare", mode)
			}
		}
	}
}
