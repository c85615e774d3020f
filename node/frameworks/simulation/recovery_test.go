package simulation

import (
	"math"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/services"
	"muster/node/frameworks/storage"
	"muster/offers/protocol"
)

func (w *world) saveSnapshot(step) {
	if len(w.rewinds.ahead) == 0 { // the receipts cannot be compared with the serial number of an outdated state
		w.rewinds.imageAt = w.serial
	}
	w.snapshots = append(w.snapshots, w.registry.Clone())
}

// restoreSnapshot replaces the replicated state with an earlier one, as package recovery does.
func (w *world) restoreSnapshot(st step) {
	if len(w.snapshots) == 0 || w.oracle == nil {
		return
	}
	w.advance(2 * time.Second) // a daemon does not restart faster
	w.stepClock(-w.skew)       // the new machine has its own clock
	removed := w.registry.RemovedMembers(math.MaxInt)
	w.registry = w.snapshots[st.number(0)%len(w.snapshots)].Clone()
	w.registry.MarkRemoved(removed)
	w.recoverState()
}

// recoverState begins a new epoch with the current state.
func (w *world) recoverState() {
	clear(w.rewinds.ahead)
	w.rewinds.restored = time.Time{}
	writes := must(services.Recover(w.wallClock(), w.registry, nil))
	w.services.write(writes...)
	w.jobs.write(must(jobs.Recover(w.wallClock(), w.registry))...)
	w.recoverProject()
	clear(w.oracle.deletable)
	w.oracle.restored = true
	w.oracle.forgotten = w.oracle.deleted
	w.markForks()
	w.elect()
	w.recordKnownVolumes()
	w.waiveUnknownGroupVolumes()
	for _, h := range w.scheduler().HeldOperations() {
		if c := must(storage.HeldCopy(h)); c != nil && c.Generation()%2 == 1 { // wiped, and not retained by a move
			w.waiveIndex(h.Target, c.Index)
		}
	}
}

// recordRegistration does what package node does before the master handles a registration.
func (w *world) recordRegistration(n *node, r *protocol.Register) {
	if w.reported[n.peer()] == nil && services.Recovering(w.registry) {
		w.inventories = append(w.inventories, must(placement.InventoryOf(n.peer(), r)))
		w.recordUnprovenVolumes(n)
		w.services.wake()
		w.jobs.wake()
		for _, l := range w.oracle.lines {
			l.hidden = l.hidden && l.machine != n.peer()
		}
		for _, l := range w.groupLines {
			l.hidden = l.hidden && l.machine != n.peer()
		}
	}
	w.reported[n.peer()] = placement.HistoriesOf(r)
}

// resolveDifferences confirms or discards the differences of a kind.
func (w *world) resolveDifferences(st step) {
	w.request(func(s *services.Scheduler, now time.Time) error {
		for _, d := range s.Differences(w.machines()) {
			if d.Kind == st.args[0] {
				w.resolve(now, d, st.op == "confirm")
			}
		}
		return nil
	})
}

// resolve sends the request, and tells the oracle what the user has agreed to according to the report.
func (w *world) resolve(now time.Time, d recovery.Difference, confirm bool) {
	if confirm && d.Confirm == "" || !confirm && d.Discard == "" {
		return
	}
	w.logf("resolve %s (confirm: %v): %s", d.ID, confirm, d.What)
	w.trustWorkers()
	named := func(service string) bool {
		inInstanceID := strings.ReplaceAll(service[1:], "/", "_")
		return strings.Contains(d.What, service[1:]) || strings.Contains(d.What, inInstanceID)
	}
	namesGroupVolume := func(v storage.VolumeSet) bool {
		return v.GroupVolume != "" && strings.Contains(d.What, v.GroupVolume)
	}
	switch d.Kind {
	case recovery.HeldWipe:
		for _, h := range w.scheduler().HeldOperations() {
			if h.ID() == d.ID && confirm {
				w.oracle.deletable[must(storage.HeldCopy(h)).ID()] = true
			}
		}
	case recovery.HeldDeletion:
		w.allowDeletion(func(v storage.VolumeSet) bool { return confirm && named(v.Service) })
	case recovery.AwaitedNode:
		w.hideUnreportedGroupVolumes(d)
		for _, l := range w.oracle.lines {
			l.hidden = l.writer != nil && w.reported[l.machine] == nil
		}
	case recovery.Conflict, recovery.MissingVolume, recovery.UnknownService, storage.Revert:
		w.recordConsent(d.Kind != storage.Revert, nil) // the report shows each copy, and the user decides about each
		for _, v := range w.scheduler().Storage().Volumes(nil) {
			if namesGroupVolume(v) {
				w.forkGroupVolumes()
				w.recordChoice(v.Service, d, confirm)
			}
		}
		for _, id := range slices.DeleteFunc(slices.Clone(w.serviceIDs), func(id string) bool { return !named(id) }) {
			w.waiveIndex(id, -1)
			w.recordChoice(id, d, confirm)
		}
	}
	_, err := w.scheduler().ResolveDifference(now, d.ID, confirm, w.machines())
	w.checkRejection(err)
}

// recordChoice is called when a user resolves a difference about a volume's data. Confirming a conflict gives up no
// backup, until a restored snapshot lacks that choice.
func (w *world) recordChoice(service string, d recovery.Difference, confirm bool) {
	if d.Kind == recovery.Conflict && confirm {
		w.oracle.chosen[service] = true
	} else {
		w.oracle.rewound[service] = w.nextSerial()
	}
}

// finishData checks that the remedies in the report get every service running again.
func (w *world) finishData() {
	w.restoreNodes()
	w.advance(70 * time.Second) // let the recovery and a scheduled backup act on their own
	w.checkReplacementsRestored()
	w.await("converge", func() string {
		w.restoreNodes()
		if w.tearDownOtherFrameworks() {
			return "tasks of an unknown framework are running"
		}
		if pending := w.pendingMove(); pending != "" {
			return pending
		}
		if all := w.scheduler().Differences(w.machines()); slices.ContainsFunc(all, recovery.Difference.Open) {
			d := w.nextDifference(all)
			if d.Kind == recovery.HeldWipe { // there may be too many to discard one in each round
				w.resolveDifferences(step{op: "discard", args: []string{d.Kind}})
			} else if d.Confirm == "" && d.Discard == "" {
				w.recoverNamedCopy(d)
			} else {
				w.services.enqueue(func(b *batch) { w.resolve(b.now, d, d.Discard == "") })
			}
			return d.What
		}
		w.wipeLost()
		w.removeLostAgents()
		w.reuniteProject()
		w.restoreGlobalMode()
		w.followObstacles()
		if w.hasReleases() {
			w.promoteAll()
			return w.pendingRelease()
		}
		for _, id := range w.serviceIDs {
			status, _, exists := w.scheduler().Service(w.wallClock(), id)
			if len(w.processesOf(id)) != status.Ready || exists && status.Ready != status.App.Instances {
				return "the processes differ from the definition" + w.status([]string{id})
			}
		}
		if w.scenario.has("project") {
			return w.pendingProject()
		}
		return w.pendingStandby()
	})
	if w.scenario.has("standby") {
		w.logf("> everything is deleted")
		w.await("cleanup", w.deleteAllData)
	}
}

// restoreGlobalMode runs the file of a global service again, if it has become replicated and its volume is split.
// A held deletion leaves a stopped service, which has no mode, and the user may have scaled that up.
func (w *world) restoreGlobalMode() {
	if !w.oracle.restored || len(w.scheduler().Storage().SplitVolumes()) == 0 {
		return
	}
	for _, st := range slices.Backward(w.scenario.steps) {
		if st.op != "run" || !strings.Contains(st.body, `"mode":"global"`) {
			continue
		}
		var app struct{ ID string }
		mustDecode(st.body, &app)
		if a := w.scheduler().App(app.ID); a != nil && !a.IsGlobal() {
			w.runServices(st)
			return
		}
	}
}

// nextDifference returns the first open difference that offers a choice or a command. The remedy of any other is to wait,
// or to resolve those first.
func (w *world) nextDifference(all []recovery.Difference) recovery.Difference {
	open := slices.DeleteFunc(all, func(d recovery.Difference) bool { return !d.Open() })
	hasAction := func(d recovery.Difference) bool {
		return d.Confirm != "" || d.Discard != "" || len(w.namedCopies(d)) > 0
	}
	return open[max(slices.IndexFunc(open, hasAction), 0)]
}

// tearDownOtherFrameworks reports whether any of them still has a process.
func (w *world) tearDownOtherFrameworks() (found bool) {
	for _, n := range w.nodes {
		for _, p := range n.processes {
			if id := p.framework.GetId().GetValue(); id != w.services.id && id != w.jobs.id {
				(&framework{w: w, id: id}).tearDown()
				found = found || p.alive()
			}
		}
	}
	return found
}

// wipeLost wipes the instances that wait for volumes which are lost. A lost group volume is replaced with a copy.
func (w *world) wipeLost() {
	for _, v := range w.scheduler().Storage().Volumes(nil) {
		exists := slices.ContainsFunc(w.nodes, func(n *node) bool { return n.volumes[v.Volumes[0].ID] != nil })
		if w.isLostGroupVolume(v) && !w.wipesWhenLost(v) {
			w.attachAnyCopy(v)
		} else if v.Index >= 0 && ((!exists && v.GroupVolume == "") || v.State == storage.Lost || w.wipesWhenLost(v)) {
			w.request(func(_ *services.Scheduler, now time.Time) error { return w.kill(now, v.Instance, false, true) })
		}
	}
}
