package services

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
	"muster/node/frameworks/storage/protection"
)

func TestNamedCopySelectsAnInstantForAllVolumesOfItsWriter(t *testing.T) {
	w := groupWorld{moveWorld{newWorld(t)}}
	w.policy.GroupVolumes = &placement.GroupVolumes{}
	w.policy.GroupVolumes.SetJobs(nil, true)
	w.steps("nodes a b c", "lead", userOf("db", `"standby":{},`, "data", "wal"))
	w.runOn("a")
	for range 3 {
		w.steps("wait 4s")
		w.arrange(nil)
	}
	passes := w.s.Storage().Passes()
	named := passes[0].Copy.Instance
	r := storage.MoveRequest{Kind: storage.Attachment, Service: placement.ServiceOf(named), Index: new(0), Copy: named}
	machines := w.machines("a", "b", "c")
	source, err := w.s.Storage().CurrentVolumes(r.Service, r.Index)
	w.must(err)
	sourceKey := w.keyOfCopy(source.Instance)

	for _, c := range []struct {
		gap                      time.Duration
		single, lost, recovering bool
		parts, omitted, atRisk   int
	}{
		{gap: time.Second, omitted: 1, atRisk: 1},
		{gap: time.Second, lost: true, omitted: 1, atRisk: 1},
		{gap: time.Second, recovering: true, omitted: 1, atRisk: 1},
		{single: true, omitted: 1},
		{parts: 2},
	} {
		for n, p := range passes {
			at := w.now.Add(-time.Duration(n) * c.gap)
			w.s.Storage().FinishPass(w.now, protection.PassReport{Copy: p.Copy.Instance, Time: at, Verified: at, Lineage: "1"})
		}
		if c.lost {
			w.reloadWith(sourceKey, "lost", true)
		}
		if c.recovering {
			w.s.Storage().SetRecovery(recovery.New())
		}
		parts, o, err := w.s.Storage().PlanAttachment(r, c.single, machines)
		w.s.Storage().SetRecovery(nil)
		if c.lost {
			w.reloadWith(sourceKey, "lost", false)
			w.steps("is shop_db#1 RUNNING", "wait 4s")
			w.arrange(nil)
		}
		if err != nil || len(parts) != c.parts || len(o.Volumes) != c.omitted || len(o.AtRisk) != c.atRisk {
			t.Fatalf("%+v: got %+v, %+v and %v", c, parts, o, err)
		}
		r.Parts = parts
	}

	_, err = w.s.Storage().StartMove(w.now, r, machines)
	w.must(err)
	moves := w.s.Storage().Moves()
	for _, p := range passes {
		at := slices.IndexFunc(moves, func(m storage.Move) bool { return m.Reads(p.Copy.Instance) })
		if at < 0 || moves[at].Together == "" {
			t.Errorf("got the moves %+v, want one of %s that switches with the other", moves, p.Copy.Instance)
		}
	}
}

func TestWritersAreUnknownUntilTheJobsHaveLoaded(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.policy.GroupVolumes = &placement.GroupVolumes{}
	w.steps("nodes a", "lead")
	if err := w.s.Storage().IndexWriters(w.now); !errors.Is(err, storage.ErrLoadingJobs) {
		t.Errorf("got %v, want ErrLoadingJobs", err)
	}
	w.policy.GroupVolumes.SetJobs(nil, true)
	w.must(w.s.Storage().IndexWriters(w.now))
}

func TestRunningCopiesAreChosenOnlyAsAWhole(t *testing.T) {
	w := groupWorld{moveWorld{newWorld(t)}}
	w.steps("nodes a b", "lead", userOf("db", `"standby":{},`, "data", "wal"))
	w.runOn("a")
	for range 3 {
		w.steps("wait 4s")
		w.arrange(nil)
	}
	passes := w.s.Storage().Passes()
	named := passes[0].Copy.Instance
	r := storage.MoveRequest{Service: placement.ServiceOf(named), Index: new(0), Copy: named}

	const writer = "/shop/db"
	id := placement.InstanceID(writer, testUUID(1))
	task := &Instance{Task: placement.TaskID(id, 1), Agent: passes[0].Copy.Agent, State: "TASK_RUNNING"}
	state := recovery.New()
	state.Sightings[writer] = map[string]*recovery.Sighting{
		id: {Instance: task, Verdict: recovery.Undecided},
	}
	w.s.Storage().SetRecovery(state)

	for n, want := range []int{0, 2} {
		used := passes[n].Copy
		_, name := w.s.Storage().GroupVolumeOf(placement.ServiceOf(used.Instance))
		_, uuid, _ := strings.Cut(used.Instance, ".instance-")
		listed := protection.ShelvedCopy{ID: "_shop/" + name + "#" + uuid, Generation: 3, Installed: true, InUse: true}
		w.s.Storage().RecordCopyList(w.now, used.Agent, []protection.ShelvedCopy{listed})
		if got := w.s.Storage().RunningCopies(r); len(got) != want {
			t.Errorf("with %d copies in use, got %+v, want %d", n+1, got, want)
		}
	}

	task.Dormant = true
	if got := w.s.Storage().RunningCopies(r); got != nil {
		t.Errorf("got %+v after the writer has stopped", got)
	}
}

func TestUndecidedCopyInUseCannotBeDeleted(t *testing.T) {
	w := newProtectedFilesWorld(newWorld(t))
	w.s.Storage().SetRecovery(recovery.New())
	listed := protection.ShelvedCopy{ID: "_shop/files#" + testUUID(0), Generation: 3, InUse: true}
	w.s.Storage().RecordCopyList(w.now, "agent-a", []protection.ShelvedCopy{listed}) // which runs a user
	id := w.copies(storage.Retained)[0].Instance

	err := w.s.Storage().WipeVolumes(w.now, id, nil)
	if err == nil || !strings.Contains(err.Error(), "first resolve its conflict") {
		t.Errorf("got %v, want a rejection", err)
	}
}
