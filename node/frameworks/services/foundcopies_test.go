package services

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

func testUUID(n int) string { return fmt.Sprintf("%08d-0000-4000-8000-000000000000", n) }

func newProtectedFilesWorld(base *world) filesWorld {
	w := newFilesWorld(base)
	w.deploy(`"standby":{}`)
	w.runOnA()
	return w
}

// find lets the node b_1 list copies with the given times.
func (w filesWorld) find(times ...time.Time) {
	var listed []protection.ShelvedCopy
	for n, at := range times {
		listed = append(listed, protection.ShelvedCopy{ID: "_shop/files#" + testUUID(n), Time: at, Lineage: "1"})
	}
	w.s.Storage().RecordCopyList(w.now, "agent-b_1", listed)
}

func TestRecalledCopyHasTheAgeOfItsData(t *testing.T) {
	pass := time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, report := range []protection.ArrangementReport{{Time: pass}, {}, {Error: "unknown", Missing: true}} {
		w, id := newProtectedFilesWorld(newWorld(t)), placement.InstanceID(filesID, testUUID(0))
		w.must(w.s.Storage().RecallCopy(w.now, id, "b_1", 0))
		due := w.s.Storage().Arrangements(w.now)
		report.Arrangement = due[slices.IndexFunc(due, func(a protection.Arrangement) bool { return a.Copy.Instance == id })]
		w.s.Storage().FinishArrangement(w.now, report)
		w.steps("lead")
		got := w.copies(storage.Retained)
		if report.Missing != (len(got) == 0) || !report.Missing && !got[0].AsOf.Equal(report.Time) {
			t.Errorf("after the report %+v, got %+v", report, got)
		}
	}
}

func TestUnrecordedCopyIsListedAndSuggested(t *testing.T) {
	w := newProtectedFilesWorld(newWorld(t))
	w.steps("lead")
	w.find(w.now)
	w.find(w.now)
	if got := w.s.Storage().AgentsToSearchForCopies(); len(got) != 1 || got[0].Host != "a" {
		t.Errorf("got %+v, want only the node that has not been asked", got)
	}
	w.steps("lead")
	if got := w.copies(storage.Retained); len(got) != 1 || !got[0].AsOf.Equal(w.now) || got[0].Live {
		t.Fatalf("got %+v, want one dated copy that is not chosen automatically", got)
	}
	if got := w.s.Storage().ExplainLoss(filesID, 0).Remedy; !strings.Contains(got, "muster volume recover 00000000") {
		t.Errorf("got the remedy %q", got)
	}
}

func TestDiskQuotaLimitsTheCopiesOfAGroupVolume(t *testing.T) {
	for _, limited := range []bool{false, true} {
		quotas := newQuotaWorld(t)
		if limited {
			quotas.quota["disk"] = 100
		}
		w := newProtectedFilesWorld(quotas.world)
		w.find(w.now, w.now, w.now)
		w.must(w.s.Storage().WipeVolumes(w.now, w.copies(storage.Standby)[0].Instance, nil))
		if w.steps("wait 5s"); limited != (len(w.copies(storage.Standby)) == 0) ||
			limited != strings.Contains(w.s.Storage().Standbys()[0].Obstacle, "disk quota") {
			t.Errorf("limited: %v; got %+v", limited, w.s.Storage().Standbys())
		}
		r := storage.MoveRequest{Kind: storage.Restore, Service: filesID, Archive: "/backups", WithinQuota: true}
		if _, err := w.s.Storage().StartMove(w.now, r, w.machines("a")); limited != (err != nil) {
			t.Errorf("limited: %v; the restore has returned %v", limited, err)
		}
	}
}

func TestDiskQuotaLimitsOnlyTheRecoveriesThatCreateACopy(t *testing.T) {
	quotas := newQuotaWorld(t)
	quotas.quota["disk"] = 100
	w := newProtectedFilesWorld(quotas.world)
	w.steps("wait 5s")
	w.arrange()
	w.find(w.now, w.now, w.now)
	w.steps("wait 5s")
	w.finishPass()
	w.steps("nodes a b_1 c")
	recoverOn := func(agent string) error {
		r := storage.MoveRequest{
			Kind: storage.Recovery, Service: filesID, Agent: agent, Unavailable: w.copyOn("a"), WithinQuota: true,
		}
		_, err := w.s.Storage().StartMove(w.now, r, w.machines("b_1", "c"))
		return err
	}
	w.wantRefusal(recoverOn("agent-c"), "disk quota")
	w.must(recoverOn("agent-b_1"))
}

func TestCopyIsRecalledBeforeItsVolumeHasALiveCopy(t *testing.T) {
	w := newFilesWorld(newWorld(t))
	w.deploy(`"instances":0`)
	w.must(w.s.Storage().RecallCopy(w.now, placement.InstanceID(filesID, testUUID(0)), "b_1", 0))
	w.arrange()
	w.steps("wait 5s")
	if got := w.copies(storage.Retained); len(got) != 1 || got[0].CopyOf != 0 {
		t.Errorf("got %+v, want one retained copy of the index 0", got)
	}
}

func TestDiskQuotaLimitsTheCopiesOfACompanion(t *testing.T) {
	quotas := newQuotaWorld(t)
	quotas.quota["disk"] = 100
	w := newFilesWorld(quotas.world)
	w.deploy(`"instances":1`, `{"containerPath":"index","mode":"RW","groupVolume":"index"}`)
	w.runOnA()
	w.find(w.now, w.now, w.now)
	r := storage.MoveRequest{Kind: storage.Relocation, Service: "/shop/@index", Agent: "agent-b_1", WithinQuota: true}
	_, err := w.s.Storage().StartMove(w.now, r, w.machines("a", "b_1"))
	w.wantRefusal(err, "disk quota")
}
