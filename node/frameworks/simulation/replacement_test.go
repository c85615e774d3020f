package simulation

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/node/replacement"
)

// This file holds the histories and invariants for machines that an admin has replaced. The data oracle also knows that
// their instances must not start empty.

// isReplaced reports whether the replicated state declares a replacement for the machine of an agent.
func (w *world) isReplaced(agent string) bool {
	return w.registry.Entry(replacement.Store, w.peers[agent]) != nil
}

// restoresOnReplacement reports whether a move is the restore that follows a replacement. Canceling it only starts it
// again, so a user waits until it has finished or failed.
func (w *world) restoresOnReplacement(m storage.Move) bool {
	successor, _ := w.Replacement(m.Current.Agent, m.Current.Host)
	return m.Kind == storage.Restore && successor == m.Agent
}

// checkAutomaticRestore checks a restore that no user has requested. Unless the definition asks for restores on any
// node, only the replacement of a lost machine may receive its data.
func (w *world) checkAutomaticRestore(m storage.Move) {
	mayBeAnywhere := w.userRestores[m.Service] || w.restoresOnLoss[m.Service] || w.scheduler().Storage().App(m.Service) == nil
	if m.Kind != storage.Restore || m.Current == nil || mayBeAnywhere {
		return
	}
	lostHost, _, _ := strings.Cut(w.peers[m.Current.Agent], "/")
	targetHost, _, _ := strings.Cut(w.peers[m.Agent], "/")
	if lostHost = cmp.Or(lostHost, m.Current.Host); lostHost != targetHost { // a recovered state may lack the agent
		w.fail("replacement", "instance %d of %s was on %s, and is restored on %s", m.Index, m.Service, lostHost, targetHost)
	}
}

// checkReplacementsRestored checks that no instance waits for a user although its node's replacement has joined and
// there is a backup. It is called when the scheduler has had time to act after the last fault.
func (w *world) checkReplacementsRestored() {
	if services.Recovering(w.registry) {
		return
	}
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		a := w.scheduler().Storage().App(v.Service)
		if v.State != storage.Lost || v.Index < 0 || a == nil || a.Backup == nil || v.Index >= a.Instances {
			continue
		}
		hasSuccessor := slices.ContainsFunc(w.nodes, func(n *node) bool {
			return n.replaces == w.peers[v.Agent] && n.predecessor() != nil && n.predecessor().Successor == n.peer()
		})
		if hasSuccessor && !w.restoreAttempts[v.Instance] && !w.hasCopiesOfPartOfSet(v) {
			w.fail("replacement", "instance %d of %s is not restored on the replacement of its node", v.Index, v.Service)
		}
	}
}

// hasCopiesOfPartOfSet reports whether only some of a writer's lost volumes on a node have a copy. The rest would come
// from backups of another instant, so a user has to choose.
func (w *world) hasCopiesOfPartOfSet(lost storage.VolumeSet) bool {
	catalog := w.scheduler().Storage()
	ids := catalog.WriterVolumeIDs(lost.Service)
	var with, without int
	for _, v := range catalog.Volumes(nil) {
		if v.State != storage.Lost || v.Agent != lost.Agent || !slices.Contains(ids, v.Service) {
			continue
		}
		if len(w.completeCopiesOf(v)) > 0 {
			with++
		} else {
			without++
		}
	}
	return with > 0 && without > 0
}

var replacementMoves = []move{
	template(10, "declare-replacement $service; wait $long"),
	template(4, "wait 70s; declare-replacement $service; wait $short"),
	template(3, "declare-replacement $node; wait $short; elect; wait $long"),
	template(3, "partition $node; declare-replacement $node; wait $long; gone $node; wait $short; heal $node"),
	template(2, "declare-replacement $node; wait 12s; declare-replacement $node; wait $long"),
	template(2, "move $service $index any; wait $short; declare-replacement $any"),
	template(2, "scale $service $count"),
	template(2, "restart $service"),
	template(1, "snapshot"),
	template(1, "recover $calls; wait $long"),
	template(1, "cancel-move $service"),
	{2, (*generator).defineDatabase},
}

func TestReplacementHistories(t *testing.T) { playHistories(t, *histories/20, generateReplacement) }

// generateReplacement returns a history for the data oracle in which an admin replaces machines.
func generateReplacement(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 12))}
	sc := scenario{seed: seed, settings: []string{"data"}}
	if g.oneIn(2) {
		sc.settings = append(sc.settings, "workers")
	}

	g.defineDatabase()
	g.expand("wait $short; snapshot; wait 3s")
	g.addMoves(slices.Clone(replacementMoves))
	sc.steps = g.steps
	return sc
}
