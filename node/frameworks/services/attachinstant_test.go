package services

import (
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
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
		gap                    time.Duration
		single, lost           bool
		parts, omitted, atRisk int
	}{
		{gap: time.Second, omitted: 1, atRisk: 1},
		{gap: time.Second, lost: true, omitted: 1, atRisk: 1},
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
		parts, o, err := w.s.PlanAttachment(r, c.single, machines)
		source.Lost = false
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
