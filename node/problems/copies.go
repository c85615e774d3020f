package problems

import "time"

// UnreadyCopy is a standby copy from which a recovery would not work. See storage.Readiness.
type UnreadyCopy struct {
	Service, ID      string
	Index            int
	Obstacle, Remedy string
	Grace            time.Duration
	GlobalHost       string
}

// DivergedCopy is a retained copy that may have writes that the live volume lacks.
type DivergedCopy struct {
	Service, ID string
	Index       int
	Host        string
	Time        time.Time // zero if unknown
	NodeRemoved bool
}

// RepairedCopy is a standby copy in which a pass has found and repaired damage.
type RepairedCopy DivergedCopy

func (f *findings) checkCopies(s *Snapshot) {
	for _, c := range s.RepairedCopies {
		p := f.addf(StandbyRepaired, c.Service, "the copy of instance %d on %s was damaged, and was repaired at %s",
			c.Index, c.Host, c.Time.UTC().Format(time.RFC3339))
		p.part, p.Remedy = c.ID, Remedyf("check that node's disk and memory; then run "+
			"`muster volume verify %s`, which removes this warning", c.ID)
	}
	for _, c := range s.UnreadyCopies {
		p := f.addf(StandbyNotReady, c.Service, "instance %d: %s", c.Index, c.Obstacle).on(Node{Name: c.GlobalHost})
		p.part, p.Remedy, p.grace = c.ID, c.Remedy, c.Grace
	}
	for _, c := range s.DivergedCopies {
		from := ""
		if !c.Time.IsZero() {
			from = ", from " + c.Time.UTC().Format(time.RFC3339)
		}
		p := f.addf(CopyDiverged, c.Service, "instance %d has continued without the last writes in its copy %s on %s%s",
			c.Index, c.ID, c.Host, from)
		p.dataTime = c.Time
		p.part, p.Remedy = c.ID, Remedyf("once its node is up, save it with `muster volume backup %s FILE`; "+
			"when you no longer need it, run `muster volume rm %[1]s`", c.ID)
		if c.NodeRemoved {
			p.Remedy = Remedyf("its node was removed: run `muster volume rm %s`, unless that machine joins again with "+
				"its disk; then save it first with `muster volume backup %[1]s FILE`", c.ID)
		}
	}
}
