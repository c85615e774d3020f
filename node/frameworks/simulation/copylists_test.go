package simulation

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/recovery"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/volumes/wire"
)

// This file covers the group volumes after a snapshot was restored.

func (n *node) listCopies() (listed []wire.ShelvedCopy) {
	for _, key := range slices.Sorted(maps.Keys(n.groups.installed)) {
		c := n.groups.installed[key]
		if c == nil {
			continue
		}
		if c.id == "" {
			listed = append(listed, wire.ShelvedCopy{ID: key + "#", Generation: c.generation, Installed: true})
			continue
		}
		inUse := n.usesGroupVolume(key)
		listed = append(listed, wire.ShelvedCopy{
			ID: c.id, Generation: c.generation, Lineage: c.lineage, Installed: true, InUse: inUse,
		})

		// A process that a recovery has left behind has acknowledged writes too, and the snapshot may know only those.
		if l := n.w.groupLine(key, n.name); inUse && !slices.Contains(c.content, l.head) {
			l.forked = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(n.groups.shelved)) {
		listed = append(listed, describeShelved(n.groups.shelved[id]))
	}
	return listed
}

func describeShelved(v *volume) wire.ShelvedCopy {
	c := wire.ShelvedCopy{ID: v.id, Generation: v.generation}
	if v.isCompleteCopy() {
		c.Time, c.Lineage = v.passed, v.lineage
	}
	return c
}

// forkGroupVolumes records that a user has decided between the branches of the data.
func (w *world) forkGroupVolumes() {
	for _, l := range w.groupLines {
		l.forked = true
	}
}

// splitLimit is how long the leader may take to notice or end the use of two copies.
const splitLimit = 30 * time.Second

// checkSplits checks that connected nodes do not write to different copies of a volume without a conflict, which is a
// critical problem. Nothing exempts a volume from this.
func (w *world) checkSplits() {
	isConflict := func(d recovery.Difference) bool { return d.Kind == recovery.Conflict }
	for _, key := range slices.Sorted(maps.Keys(w.groupLines)) {
		var writers []string
		for _, n := range w.nodes {
			if n.registered && !n.partitioned && n.lag == 0 && n.usesGroupVolume(key) {
				writers = append(writers, n.name)
			}
		}

		switch l := w.groupLines[key]; {
		case len(writers) < 2 || slices.ContainsFunc(w.scheduler().Differences(nil), isConflict):
			l.splitSince = time.Time{}
		case l.splitSince.IsZero() || l.splitTerm != w.term:
			l.splitSince = w.now
			l.splitTerm = w.term
		case w.now.Sub(l.splitSince) > splitLimit:
			w.fail("group-split", "%v write to %s, and no conflict is reported", writers, key)
		}
	}
}

// reuniteProject moves the project to one node, if the user's decisions have left its volumes on several.
func (w *world) reuniteProject() {
	var agents []string
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		if w.scenario.has("project") && w.oracle.restored && v.Index == 0 && !slices.Contains(agents, v.Agent) {
			agents = append(agents, v.Agent)
		}
	}
	if len(agents) < 2 {
		return
	}
	w.request(func(s *services.Scheduler, now time.Time) error {
		r := storage.MoveRequest{Kind: storage.Relocation, Service: "/shop/db", Agent: agents[0]}
		if v, _ := s.Storage().CurrentVolumes(r.Service, nil); v.Instance == "" { // the user has given up its data
			r.Service = "/shop/@compose@my_init"
		}
		_, err := s.Storage().StartMove(now, r, w.machines())
		return err
	})
}
