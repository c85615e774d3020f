package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/protection"
)

// copyState describes a volume that has had a complete pass.
type copyState struct {
	generation uint64 // of its source
	reported   uint64 // the last write of the latest pass that a scheduler has stored
	sequence   uint64 // of the last request of a move
	expendable bool   // since its last pass, another copy has got its writes, or a user has given it up
}

// passTime is how long a pass takes, and then its report. Faults and requests can come in between.
const passTime = 700 * time.Millisecond

func (v *volume) isStandby() bool { return v.standby != nil && v.generation == 0 }

// lastWrite returns 0 for an empty volume.
func (v *volume) lastWrite() uint64 {
	if len(v.content) == 0 {
		return 0
	}
	return v.content[len(v.content)-1]
}

func (v *volume) continues(earlier *volume) bool {
	return len(earlier.content) == 0 || slices.Contains(v.content, earlier.lastWrite())
}

// readable returns the first volume of a reservation and its node. The volume is nil if the node lacks it, and both are
// nil if the node cannot tell.
func (w *world) readable(r placement.Reservation) (*node, *volume) {
	switch n, list := w.directoriesOf(&services.Instance{Agent: r.Agent, Volumes: r.Volumes}); {
	case n == nil || n.unmounted:
		return nil, nil
	case list == nil:
		return n, nil
	default:
		return n, list[0]
	}
}

// observeStandbys starts the passes of new copies, as package mover does.
func (w *world) observeStandbys() {
	passes := w.scheduler().Passes()
	slices.SortFunc(passes, func(a, b protection.Pass) int { return cmp.Compare(a.Copy.Instance, b.Copy.Instance) })
	for _, p := range passes {
		if id := p.Copy.Instance; w.following[id] != w.term {
			w.following[id] = w.term
			w.schedulePass(id, 0)
		}
	}
	for _, v := range w.copies {
		if a := w.scheduler().App(placement.ServiceOf(v.instance)); a != nil && a.Standby == nil {
			v.standby.expendable = true
		}
	}
}

func (w *world) schedulePass(id string, delay time.Duration) {
	w.inTerm(delay, func() {
		w.services.enqueue(func(b *batch) {
			if p, err := w.scheduler().PassOf(id); err == nil && p.Set != nil {
				b.stored = append(b.stored, func() { w.runSetPass(p) })
			} else if err == nil && p.Copy.Role == "" {
				b.stored = append(b.stored, func() { w.runGroupPass(p) })
			} else if err == nil {
				b.stored = append(b.stored, func() { w.runPass(p) })
			} else {
				delete(w.following, id)
			}
		})
	})
}

// runPass is never canceled, so the scheduler also gets reports that it no longer expects.
func (w *world) runPass(p protection.Pass) {
	r := protection.PassReport{Copy: p.Copy.Instance, Time: w.wallClock()}
	var frozen *volume
	if _, source := w.readable(p.Source); source != nil && !w.outdated(source, p.Source.Generation) {
		frozen = new(*source)
	}
	sequence := w.nextSerial()
	w.inTerm(passTime, func() {
		n, target := w.readable(p.Copy)
		switch {
		case target != nil && target.standby != nil && target.standby.sequence > sequence:
			r.Error = "a later request writes to this volume"
		case target == nil || frozen == nil || n.full:
			r.Error, r.NotCreated = "a volume is unavailable", n != nil && target == nil && p.Last.IsZero()
			r.Missing = n != nil && target == nil && frozen != nil
		case target.rejects(frozen):
			r.Error, r.Diverged = "the copy is newer than its source", true
		default:
			r.Lineage = frozen.lineage
			w.overwriteCopy(target, frozen)
		}
		w.inTerm(passTime, func() {
			w.reportPass(r, target, cmp.Or(frozen, &volume{}).lastWrite())
			w.services.enqueue(func(*batch) { w.schedulePass(r.Copy, p.Interval) })
		})
	})
}

// runSetPass updates the copies of all volumes with a common writer, or none.
func (w *world) runSetPass(p protection.Pass) {
	var reports []protection.PassReport
	var commits []func()
	for _, part := range p.Set {
		r := protection.PassReport{Copy: part.Copy.Instance, Time: w.wallClock(), Lineage: "1"}
		if part.Copy.Role == "" {
			target, into := w.groupCopyAt(part.Copy)
			switch _, source := w.groupCopyAt(part.Source); {
			case source == nil || target == nil || source.generation > part.Source.Generation:
			case into == nil:
				r.Missing = true
			case into.generation > 0:
				r.Diverged = true
			default:
				commits = append(commits, func() {
					into.content = source.content
					into.integrity.finishPass()
				})
			}
		} else {
			n, target := w.readable(part.Copy)
			switch _, source := w.readable(part.Source); {
			case source == nil || n == nil || n.full || w.outdated(source, part.Source.Generation):
			case target == nil:
				r.Missing = true
			case target.rejects(source):
				r.Diverged = true
			default:
				r.Lineage, commits = source.lineage, append(commits, func() {
					w.overwriteCopy(target, source)
					target.standby.sequence = w.nextSerial()
				})
			}
		}
		reports = append(reports, r)
	}
	for n := range reports {
		if len(commits) == len(reports) {
			commits[n]()
		} else {
			reports[n].Error = "a volume is unavailable"
		}
	}
	w.services.enqueue(func(b *batch) {
		for _, r := range reports {
			w.scheduler().FinishPass(b.now, r)
		}
	})
	w.schedulePass(p.Copy.Instance, p.Interval)
}

// rejects reports whether a node refuses to overwrite a standby copy from a source.
func (v *volume) rejects(source *volume) bool {
	return v.generation > 0 || v.standby != nil &&
		(v.lineage != source.lineage || source.generation > 0 && source.generation < v.standby.generation)
}

func (w *world) reportPass(r protection.PassReport, target *volume, lastWrite uint64) {
	w.services.enqueue(func(b *batch) {
		if w.scheduler().FinishPass(b.now, r); r.Error == "" && w.isListed(target) {
			b.stored = append(b.stored, func() { target.standby.reported = lastWrite })
		}
	})
}

// isListed reports whether the scheduler still wants a volume.
func (w *world) isListed(v *volume) bool {
	return slices.ContainsFunc(w.scheduler().Volumes(nil), func(set services.VolumeSet) bool {
		return set.Instance == v.instance && set.State != services.Wiping
	})
}

func (w *world) overwriteCopy(target, source *volume) {
	w.logf("pass from %s to %s with %v", source.instance, target.instance, source.content)
	if !source.continues(target) {
		w.fail("copy-overwritten", "%s loses write %d in a pass from %s", target.instance, target.lastWrite(), source.instance)
	}
	if target.standby == nil {
		target.standby, w.copies = &copyState{}, append(w.copies, target)
	}
	for _, other := range w.copies {
		other.standby.expendable = other.standby.expendable || source.continues(other)
	}
	target.content, target.lineage = source.content, source.lineage
	target.integrity.finishPass()
	target.standby.expendable = !w.isListed(target)
	target.standby.generation = max(target.standby.generation, source.generation)
}

func (w *world) checkCopyErasure(v *volume, how string) {
	if v.isStandby() && v.standby.reported > 0 && !v.standby.expendable && !w.oracle.deletable[v.instance] {
		w.fail("copy-lost", "the standby copy %s is %s, and no other has write %d", v.instance, how, v.lastWrite())
	}
}

// giveUpCopies records that a user is deleting an index's retained volumes, which includes their standby copies.
func (w *world) giveUpCopies(service string, index int) {
	for _, set := range w.scheduler().Volumes(nil) {
		if v := w.created[set.Volumes[0].ID]; set.Service == service && set.CopyOf == index &&
			set.State == services.Retained && v != nil && v.isStandby() {
			v.standby.expendable = true
		}
	}
}

// startFromCopy imitates the API, which first asks the instance's node for its volumes.
func (w *world) startFromCopy(now time.Time, r services.MoveRequest) error {
	current, err := w.scheduler().CurrentVolumes(r.Service, r.Index)
	if err != nil {
		return err
	}
	if _, v := w.readable(current.Reservation); v == nil && current.State != services.Lost {
		r.Unavailable = current.Instance
	}
	earlier := w.scheduler().Moves()
	m, err := w.startRecovery(now, r)
	if m.Kind == protection.Restore { // there is no standby copy, so the recovery uses a backup
		w.userRestores[r.Service] = true
	}
	repeated := slices.ContainsFunc(earlier, func(e protection.Move) bool { return e.ID == m.ID })
	if r.Kind == protection.Recovery && m.From != nil && !repeated {
		w.checkRecoveryChoice(w.created[m.From.Volumes[0].ID], w.created[current.Volumes[0].ID])
	}
	return err
}

func (w *world) recoverVolume(st step) {
	w.request(func(_ *services.Scheduler, now time.Time) error {
		return w.startFromCopy(now, services.MoveRequest{
			Kind: protection.Recovery, Service: st.args[0], Index: new(st.number(1)), OnDamage: damagePolicy(st),
		})
	})
}

// checkRecoveryChoice compares the chosen copy with the lost volume, and with the standby copies that are available.
func (w *world) checkRecoveryChoice(chosen, lost *volume) {
	if chosen == nil || lost == nil || len(chosen.content) == 0 || len(lost.content) == 0 {
		return
	}
	if chosen.content[0] != lost.content[0] {
		w.fail("recovery-choice", "%s has never had the data of %s", chosen.instance, lost.instance)
	}
	for _, set := range w.scheduler().Volumes(nil) {
		_, v := w.readable(set.Reservation)
		if set.State == services.Standby && !set.AsOf.IsZero() && v != nil && v.isStandby() && lost.continues(v) &&
			set.Damage == "" && v.standby.reported > chosen.lastWrite() {
			w.fail("recovery-choice", "%s is older than %s", chosen.instance, v.instance)
		}
	}
}

// changeCopy attaches or wipes the Nth of a service's volumes that no instance uses.
func (w *world) changeCopy(st step) {
	w.request(func(s *services.Scheduler, now time.Time) error {
		unused := slices.DeleteFunc(s.Volumes(w.machines()), func(v services.VolumeSet) bool {
			return v.Service != st.args[0] || v.Index >= 0 || v.State == services.Wiping
		})
		if len(unused) == 0 || w.oracle == nil {
			return services.ErrUnknown
		}
		v := unused[st.number(1)%len(unused)]
		if st.op == "wipe-copy" {
			w.instanceWiped(v.Instance)
			w.giveUpCopies(v.Service, v.CopyOf)
			return s.WipeVolumes(now, v.Instance, w.machines())
		}
		err := s.AttachVolumes(now, v.Instance, st.number(2), w.machines())
		if errors.Is(err, services.ErrNeedsMove) {
			return w.startFromCopy(now, services.MoveRequest{
				Kind: protection.Attachment, Service: v.Service, Index: new(st.number(2)), Copy: v.Instance,
			})
		}
		if err == nil {
			w.waiveIndex(v.Service, -1)
			w.oracle.rewound[v.Service] = true
		}
		return err
	})
}

// useCopy imitates package mover for a recovery or an attachment.
func (w *world) useCopy(m protection.Move, target *volume) protection.MoveOutcome {
	n, from := w.readable(m.From.Reservation())
	switch {
	case from == nil || n.uses(from):
		return protection.Interrupted
	case w.outdated(from, m.From.Reservation().Generation):
		return protection.Outdated
	case from.generation == 0 && from.standby == nil:
		return protection.FailedPermanently
	case from.generation > 0:
		from.generation = m.From.Reservation().Generation
	}
	if m.InPlace() {
		return protection.Copied
	}
	return w.fill(m, target, from)
}

func (n *node) uses(v *volume) bool {
	return slices.ContainsFunc(n.processes, func(p *process) bool {
		return p.alive() && slices.Contains(volumeIDs(p.mounts), v.id)
	})
}

// pendingStandby describes an instance that does not have exactly one standby copy, with all writes and on another node.
func (w *world) pendingStandby() string {
	all := w.scheduler().Volumes(nil)
	for _, set := range all {
		a := w.scheduler().App(set.Service)
		if a == nil || set.State != services.InUse {
			continue
		}
		copies := slices.DeleteFunc(slices.Clone(all), func(c services.VolumeSet) bool {
			return c.State != services.Standby || c.Service != set.Service || c.CopyOf != set.Index
		})
		if a.Standby == nil && len(copies) == 0 {
			continue
		}
		if a.Standby == nil || len(copies) != 1 {
			return fmt.Sprintf("%s has %d standby copies: %+v", set.Instance, len(copies), w.scheduler().Standbys())
		}
		if _, r, _ := placement.FindReservation(w.machines(), copies[0].Instance); r.Cost.ByName()["cpus"] > 0 {
			return fmt.Sprintf("the standby copy of %s has more than volumes: %+v", set.Instance, r)
		}
		own, source := w.readable(set.Reservation)
		if n, v := w.readable(copies[0].Reservation); v == nil || source == nil || n == own || !v.continues(source) {
			return fmt.Sprintf("the standby copy of %s is not current: %+v", set.Instance, w.scheduler().Standbys())
		}
	}
	return ""
}

// deleteAllData also wipes the orphans that a restored snapshot or a node that was declared gone can leave.
func (w *world) deleteAllData() string {
	w.restoreNodes() // a drain may have waited for an instance
	restored := slices.ContainsFunc(w.scenario.steps, func(s step) bool { return s.op == "recover" })
	for _, v := range w.scheduler().Volumes(w.machines()) {
		if v.State == services.Orphaned && (restored || w.wasGone(v.Agent)) {
			w.instanceWiped(v.Instance)
			w.request(func(s *services.Scheduler, now time.Time) error { return s.WipeVolumes(now, v.Instance, w.machines()) })
		}
	}
	return w.deleteEverything()
}

// wasGone reports whether an agent's machine has returned after it was declared gone.
func (w *world) wasGone(agent string) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		return n.id == agent && slices.ContainsFunc(n.ids, func(id string) bool { return w.goneAgents[id] })
	})
}
