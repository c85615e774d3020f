package simulation

import (
	"math/rand/v2"
	"slices"
	"testing"

	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
)

// This file checks that no writer starts on volumes of different instants unasked. A process with several volumes
// writes to all of them together, as a database does to its log and its data files. Two volumes are of one instant if
// each has its part of the last such transaction that the other has. The check does not use the times of copies and
// backups, which are what it tests.

// instants is the oracle's record of transactions, and of the mismatches that users have accepted.
type instants struct {
	transactions map[uint64]transaction // by each of their writes
	consents     map[string]*consent    // by service or job

	deleted   [][]uint64 // the contents of the persistent volumes that users have deleted
	forgotten [][]uint64 // the same, as of the last recovery
}

// A transaction has one write for each volume of a process, by mountedVolume.name.
type transaction map[string]uint64

// A consent lets a writer start on volumes that disagree about some transactions.
type consent struct {
	pending bool   // it covers all transactions until the writer has started on the requested data
	since   uint64 // processes that were launched earlier do not have the requested data
	until   uint64 // it covers the writes up to this one
}

type mountedVolume struct {
	name    string // its slot, or the key of a group volume
	id      string // of this copy
	content []uint64
}

func (p *process) mountedVolumes() (all []mountedVolume) {
	if len(p.mounts) > 0 {
		v := p.volume()
		all = append(all, mountedVolume{p.slot().String(), v.id, v.content})
	}
	for _, key := range p.groupMounts() {
		c := p.node.groups.installed[key]
		all = append(all, mountedVolume{key, c.id, c.content})
	}
	return all
}

// recordTransaction records that a process has made all writes after the given serial number together.
func (w *world) recordTransaction(p *process, after uint64) {
	t := transaction{}
	for _, v := range p.mountedVolumes() {
		if n := len(v.content); n > 0 && v.content[n-1] > after {
			t[v.name] = v.content[n-1]
			w.oracle.transactions[v.content[n-1]] = t
		}
	}
}

// checkInstant checks the data that a process has found at its start. It has made the writes after the given serial
// number itself.
func (w *world) checkInstant(p *process, after uint64) {
	c := w.oracle.consentOf(p.owner)
	if c.pending {
		c.until = after
		c.pending = p.serial < c.since || w.hasActiveMoves()
	}

	volumes := p.mountedVolumes()
	for _, v := range volumes {
		for _, other := range volumes {
			// Other invariants check that no volume is empty unasked.
			isEmpty := len(other.content) == 0 || other.content[0] > after
			write := w.oracle.lastWriteWith(v, other.name)
			if write > c.until && !isEmpty && !slices.Contains(other.content, write) && !w.isForgotten(write, p, other) {
				w.fail("mixed-instants", "%s starts on %s, where %s lacks write %d of a transaction that %s has",
					p.id, p.node.name, other.name, write, v.name)
			}
		}
	}
}

// isForgotten reports whether no recovered leader can know that a process's persistent volume lacks a write. The snapshot
// has that volume, and the write was made to unrelated data, which a user had deleted before the recovery.
func (w *world) isForgotten(write uint64, p *process, lacking mountedVolume) bool {
	if len(p.mounts) == 0 || lacking.id != p.volume().id || !w.knownInstances[p.instance()] {
		return false
	}
	return slices.ContainsFunc(w.oracle.forgotten, func(content []uint64) bool {
		return slices.Contains(content, write) && content[0] != lacking.content[0]
	})
}

func (w *world) hasActiveMoves() bool {
	return slices.ContainsFunc(w.scheduler().Storage().Moves(), func(m storage.Move) bool { return m.Active() })
}

// lastWriteWith returns another volume's part of the last transaction that v shares with it, or 0.
func (in *instants) lastWriteWith(v mountedVolume, other string) uint64 {
	for _, write := range slices.Backward(v.content) {
		if part, found := in.transactions[write][other]; found {
			return part
		}
	}
	return 0
}

func (in *instants) consentOf(owner string) *consent {
	if in.consents[owner] == nil {
		in.consents[owner] = &consent{}
	}
	return in.consents[owner]
}

// recordConsent is called when a request for other data was accepted. With --single-volume, the user has asked for
// different instants. A warning suffices only for a writer that will not start by itself, or has no protected volumes.
func (w *world) recordConsent(single bool, warnings []string) {
	if w.oracle == nil {
		return
	}
	for owner := range w.byOwner {
		a := w.scheduler().Storage().App(owner)
		isStopped := a == nil || (a.Instances == 0 && !a.IsGlobal())
		warningSuffices := isStopped || (a.Backup == nil && a.Standby == nil)
		if single || (len(warnings) > 0 && warningSuffices) {
			c := w.oracle.consentOf(owner)
			c.pending = true
			c.since = w.serial
		}
	}
}

// knownWriterOn returns a process that writes to a copy and to other volumes, provided that the leader has had the
// reports of all nodes, and no move is running.
func (w *world) knownWriterOn(v storage.VolumeSet) *process {
	isAwaited := func(d recovery.Difference) bool { return d.Kind == recovery.AwaitedNode }
	if slices.ContainsFunc(w.scheduler().Differences(nil), isAwaited) || w.hasActiveMoves() {
		return nil
	}

	isNamed := func(m mountedVolume) bool { return m.id == v.Volumes[0].ID }
	for _, n := range w.nodes {
		for _, p := range n.processes {
			if !n.registered || n.partitioned || !p.ready() || len(p.mounts) == 0 || len(p.groupMounts()) == 0 {
				continue
			}
			if slices.ContainsFunc(p.mountedVolumes(), isNamed) {
				return p
			}
		}
	}
	return nil
}

// checkRunningCopiesChosen checks the result of the printed command for a copy that a writer is running on. All volumes
// of that writer are of one instant, so the command must accept them, and make them live together.
func (w *world) checkRunningCopiesChosen(writer *process, named storage.VolumeSet, result error) {
	if isUnmatchedCopy(result) {
		w.fail("remedy", "the printed command for %s is rejected, although %s runs on it: %v",
			named.Instance, writer.id, result)
	}
	if result != nil {
		return
	}

	all := w.scheduler().Storage().Volumes(w.machines())
	for _, m := range writer.mountedVolumes() {
		isLive := func(v storage.VolumeSet) bool { return v.Index >= 0 && v.Volumes[0].ID == m.id }
		if !slices.ContainsFunc(all, isLive) {
			w.fail("remedy", "the printed command for %s omits %s, which %s uses with it", named.Instance, m.name, writer.id)
		}
	}
}

var instantMoves = []move{
	template(6, "partition $service; wait $short; attach-copy $service $count 0; wait $long; heal $service"),
	template(4, "wipe-copy $service $n; partition $service; attach-copy $service $n 0; wait $long; heal $service"),
	template(4, "wipe-copy $service $n; replace $service; gone $service; wait 12s; attach-copy $service $n 0; wait 12s; "+
		"recover-volume $service 0; attach-copy $service $count 0; wait $short"),
	template(4, "attach-single $service $count 0; wait 15s; attach-copy $service $count 0; wait 15s"),
	template(4, "backup $service 0; wait 12s; restore-backup $service $n; wait 12s"),
	template(4, "backup-single $service 0; wait 12s; restore-backup $service $n; wait 12s"),
	template(4, "backup-single $service 0; wait 12s; replace $service; gone $service; wait 12s; "+
		"restore-backup $service 0; wait 12s; recover-volume $service 0; wait 12s"),
	template(2, "wait 70s; restore-single $service $n; wait 12s"),
	template(3, "wait 70s; restore-backup $service $count; wait $short"),
	template(2, "wait 70s; restore $service 0; wait $short"),
	template(2, "scale $service 0; wait 3s; attach-copy $service $count 0; wait 12s; scale $service 1"),
}

func TestInstantHistories(t *testing.T) { playHistories(t, *histories/10, generateInstants) }

// generateInstants returns a history in which users give other data to a writer of several volumes.
func generateInstants(seed uint64) scenario {
	if seed/2%2 == 0 { // the lowest bit selects the settings
		return indexAndShared.apply(generateAttachments(seed))
	}
	return twoShared.apply(generateAttachments(seed))
}

// generateAttachments returns a history in which users choose among the copies and backups of a service.
func generateAttachments(seed uint64) scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 14)), services: []string{"/db"}}
	b := body{}
	b.merge(`"id":"/db","cmd":"serve","container":{"volumes":[{"containerPath":"data","persistent":{"size":16}}]}`)
	const backup = `"backup":{"schedule":"* * * * *","to":"/backups","keep":2}`
	standby := pick(g, standbySettings...)
	b.merge(pick(g, standby, standby, standby+","+backup, backup))
	g.add("run", b)
	g.expand("wait 15s; snapshot; wait 15s")
	if g.oneIn(4) {
		g.expand("partition $service; recover-volume $service 0; wait 15s; recover 0; wait $short; heal $service; " +
			"wait $long; follow-remedy $n")
	} else {
		g.addMoves(slices.Concat(instantMoves, instantMoves, standbyMoves))
	}
	return scenario{seed: seed, settings: []string{"data"}, steps: g.steps}
}
