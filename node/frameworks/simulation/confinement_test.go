package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/offers/extension/tasklabel"
)

// This file holds the histories and invariants for confined workers, which are trusted only with their own tasks.

// resolveTag imitates a lookup on the first node that the scheduler has chosen.
func (w *world) resolveTag(l *services.TagLookup) {
	for _, peer := range l.Peers {
		if w.IsConfined(peer) {
			w.fail("confined-image", "the worker %s may choose the digest of an image", peer)
		}
	}

	name, _ := placement.ImageOf(l.Task)
	_, tag, _ := strings.Cut(name, ":")
	pin := tasklabel.ImagePin{Name: name, Digest: fmt.Sprintf("sha256:%064x", tag)} // each tag is another image
	if len(l.Peers) == 0 {
		pin = tasklabel.ImagePin{Name: name, Reason: "no node can resolve the tag"}
	} else if !w.pushed[name] {
		pin.Repository = "registry.test/" + name
	}
	w.inTerm(100*time.Millisecond, func() {
		w.services.enqueue(func(*batch) { w.scheduler().FinishTagLookup(l, pin) })
	})
}

// recordKnownVolumes must be called when a recovered state has been loaded.
func (w *world) recordKnownVolumes() {
	w.knownInstances = map[string]bool{}
	for _, set := range w.scheduler().Storage().Volumes(nil) {
		w.knownInstances[set.Instance] = true
	}
	w.unproven, w.surveyed = map[string]bool{}, map[string]bool{}
}

// recordUnprovenVolumes finds the volumes for which a recovered leader has only the word of a confined worker: the
// state does not have them, and no task uses them.
func (w *world) recordUnprovenVolumes(n *node) {
	if !w.IsConfined(n.peer()) || w.unproven == nil || w.surveyed[n.peer()] {
		return
	}
	w.surveyed[n.peer()] = true // any later volume is the leader's own
	for id, v := range n.volumes {
		inUse := slices.ContainsFunc(n.processes, func(p *process) bool { return slices.Contains(volumeIDs(p.mounts), id) })
		if !inUse && !w.knownInstances[v.instance] {
			w.unproven[id] = true
		}
	}
}

// trustWorkers records that a user has chosen among the volumes, which may be those of a worker.
func (w *world) trustWorkers() { clear(w.unproven) }

// trustCopies is like trustWorkers, for the copies that an attachment names.
func (w *world) trustCopies(named string, parts []storage.RestorePart) {
	for _, n := range w.nodes {
		for id, v := range n.volumes {
			isPart := func(p storage.RestorePart) bool { return p.Copy == v.instance }
			if v.instance == named || slices.ContainsFunc(parts, isPart) {
				delete(w.unproven, id)
			}
		}
	}
}

// checkProvenVolumes checks that a worker cannot give a service data of its own choice.
func (w *world) checkProvenVolumes(a *attempt) {
	for _, id := range volumeIDs(a.mounts) {
		if w.unproven[id] {
			w.fail("confined-volume", "%s is launched on volume %s, which only the worker %s has reported",
				a.id, id, w.peers[a.agent])
		}
	}
}

var workerMoves = []move{
	template(6, "snapshot; wait 1s; move $service 0 any; wait 12s; reboot n1; reboot n2; recover $calls; wait $long"),
	template(6, "snapshot; wait 1s; move $service 0 any; wait 12s; scale $service 0; wait 3s; recover $calls; wait $long"),
	template(4, "snapshot; wait 1s; scale $service 3; wait 6s; scale $service 0; wait 3s; recover $calls; wait $long"),
	template(4, "snapshot; wait 1s; replace $any; wait 12s; scale $service 3; wait 6s; lag $any 3s; recover $calls"),
}

func TestWorkerHistories(t *testing.T) { playHistories(t, *histories/10, generateWorkers) }

// generateWorkers returns a history in which two of the three nodes are confined. It has either images or recoveries.
func generateWorkers(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 13))}
	if g.oneIn(4) {
		sc := generateCompose(seed)
		sc.settings = append(sc.settings, "workers")
		return sc
	}
	return generateWorkerVolumes(seed)
}

func generateWorkerVolumes(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 15))}
	g.defineDatabase()
	g.expand("wait $short; snapshot; wait 3s")
	g.addMoves(slices.Concat(dataMoves, workerMoves, workerMoves))
	return scenario{seed: seed, settings: []string{"data", "workers"}, steps: g.steps}
}
