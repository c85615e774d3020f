package services

import (
	"errors"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
	"muster/node/frameworks/services/recovery"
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
	passes := w.s.Passes()
	named := passes[0].Copy.Instance
	r := MoveRequest{Kind: protection.Attachment, Service: placement.ServiceOf(named), Index: new(0), Copy: named}
	machines := w.machines("a", "b", "c")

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
			w.s.FinishPass(w.now, protection.PassReport{Copy: p.Copy.Instance, Time: at, Verified: at, Lineage: "1"})
		}
		sv := w.s.services[r.Service]
		source := sv.residentAt(0)
		newest, _ := sv.newestCopy(source)
		if got := sv.hasCounterparts(source, newest); got != (c.gap == 0) {
			t.Errorf("%+v: hasCounterparts has returned %v", c, got)
		}

		source.Lost = c.lost
		if c.recovering {
			w.s.recoverer.current = recovery.New()
		}
		parts, o, err := w.s.PlanAttachment(r, c.single, machines)
		source.Lost = false
		w.s.recoverer.current = nil
		if err != nil || len(parts) != c.parts || len(o.Volumes) != c.omitted || len(o.AtRisk) != c.atRisk {
			t.Fatalf("%+v: got %+v, %+v and %v", c, parts, o, err)
		}
		r.Parts = parts
	}

	_, err := w.s.StartMove(w.now, r, machines)
	w.must(err)
	for _, p := range passes {
		_, m := w.s.mover.find(func(m *protection.Move) bool { return m.Reads(p.Copy.Instance) })
		if m == nil || m.Together == "" {
			t.Errorf("%s has the move %+v, want one that switches with the other", p.Copy.Instance, m)
		}
	}
}

func TestWritersAreUnknownUntilTheJobsHaveLoaded(t *testing.T) {
	w := moveWorld{newWorld(t)}
	w.policy.GroupVolumes = &placement.GroupVolumes{}
	w.steps("nodes a", "lead")
	if err := w.s.IndexWriters(w.now); !errors.Is(err, ErrLoadingJobs) {
		t.Errorf("got %v, want ErrLoadingJobs", err)
	}
	w.policy.GroupVolumes.SetJobs(nil, true)
	w.must(w.s.IndexWriters(w.now))
}

func TestRunningCopiesAreChosenOnlyAsAWhole(t *testing.T) {
	w := groupWorld{moveWorld{newWorld(t)}}
	w.steps("nodes a b", "lead", userOf("db", `"standby":{},`, "data", "wal"))
	w.runOn("a")
	for range 3 {
		w.steps("wait 4s")
		w.arrange(nil)
	}
	passes := w.s.Passes()
	named := passes[0].Copy.Instance
	r := MoveRequest{Service: placement.ServiceOf(named), Index: new(0), Copy: named}

	writer := w.s.services[r.Service].users()[0].service.id
	id := placement.InstanceID(writer, testUUID(1))
	task := &Instance{Task: placement.TaskID(id, 1), Agent: passes[0].Copy.Agent, State: "TASK_RUNNING"}
	w.s.recoverer.current = recovery.New()
	w.s.recoverer.current.Sightings[writer] = map[string]*recovery.Sighting{
		id: {Instance: task, Verdict: recovery.Undecided},
	}

	for n, want := range []int{0, 2} {
		sv, c := w.s.standbyByID(passes[n].Copy.Instance)
		setKey(&sv.copies.undecided, c.Copy.ID(), true)
		setKey(&sv.volume.listed, c.Copy.ID(), protection.ShelvedCopy{InUse: true})
		if got := w.s.RunningCopies(r); len(got) != want {
			t.Errorf("with %d copies in use, got %+v, want %d", n+1, got, want)
		}
	}

	task.Dormant = true
	if got := w.s.RunningCopies(r); got != nil {
		t.Errorf("got %+v after the writer has stopped", got)
	}
}

func TestStoppedWriterResumesOnTheSpareNextToItsGroupVolume(t *testing.T) {
	volumes := []placement.Volume{{Path: "data"}}
	local := &Instance{Host: "a", Spare: true, Volumes: volumes}
	remote := &Instance{Host: "b", Index: 1, Spare: true, Volumes: volumes}
	u := volumeUser{service: &Service{}}
	u.service.Instances = map[string]*Instance{"local": local, "remote": remote}
	if !u.wouldResumeOn(local, "a") || u.wouldResumeOn(remote, "a") {
		t.Error("want only the spare on the group volume's node")
	}
	if !u.wouldResumeOn(remote, "c") {
		t.Error("a writer whose volumes are all elsewhere is omitted")
	}
}

func TestUndecidedCopyInUseCannotBeDeleted(t *testing.T) {
	w := newProtectedFilesWorld(newWorld(t))
	w.find(w.now)
	id := w.copies(Retained)[0].Instance
	sv, c := w.s.standbyByID(id)
	c.Undecided = true
	c.Copy.Agent = "agent-a" // which runs a user
	listed := sv.volume.listed[id]
	listed.InUse = true
	setKey(&sv.volume.listed, id, listed)

	err := w.s.WipeVolumes(w.now, id, nil)
	if err == nil || !strings.Contains(err.Error(), "first resolve its conflict") {
		t.Errorf("got %v, want a rejection", err)
	}
}
