package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage"
)

// RecoveryPath is the route that lists the differences. POST RecoveryPath/ID/confirm and /discard resolve one.
const RecoveryPath = "/muster/v1/recovery"

// RecoveryReport is the response of RecoveryPath.
type RecoveryReport struct {
	Differences []recovery.Difference `json:"differences"`
}

// Differences returns the differences that a recovery has found, and the orphaned volumes of the given machines.
func (s *Scheduler) Differences(machines []placement.Machine) (out []recovery.Difference) {
	if s.recoverer.current != nil {
		out = s.recoverer.describeAwaited()
	}
	// An instance can use only volumes that are next to its shared ones.
	out = append(out, s.storage.DirectoryConflicts()...)
	if r := s.recoverer.current; r != nil {
		for _, id := range slices.Sorted(maps.Keys(r.Sightings)) {
			out = append(out, recovery.OwnedBy(id, s.compareService(id, machines)...)...)
		}
		for _, h := range r.Held {
			out = append(out, s.describeHeld(h, machines))
		}
		for _, id := range slices.Sorted(maps.Keys(r.Unfinished)) {
			out = append(out, s.recoverer.describeCompletion(s.services[id])...)
		}
		out = slices.Concat(out, s.recoverer.describeSuperseded(), s.recoverer.describeRetention())
	}
	return slices.Concat(out, s.storage.Orphans(machines), s.describeEmptyStarts())
}

// AwaitedHosts returns the sorted host names of the nodes that a recovery is waiting for.
func (s *Scheduler) AwaitedHosts() (hosts []string) {
	if r := s.recoverer.current; r != nil {
		for _, n := range r.Awaited {
			hosts = append(hosts, n.Host)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// ResolveDifference confirms or discards a difference. For an operation outside this scheduler, both only remove it.
func (s *Scheduler) ResolveDifference(
	now time.Time, id string, confirm bool, machines []placement.Machine,
) (recovery.Difference, error) {
	s.settle(now)
	all := s.Differences(machines)
	at := slices.IndexFunc(all, func(d recovery.Difference) bool { return d.ID == id })
	if at < 0 {
		return recovery.Difference{}, fmt.Errorf("the difference %.80q %w: list them with `muster cluster recovery`",
			id, definition.ErrUnknown)
	}
	switch d := all[at]; {
	case confirm && d.OnConfirm == nil:
		return d, &definition.StateError{Message: fmt.Sprintf("%s cannot be confirmed: %s", id, d.Remedy)}
	case confirm:
		if err := d.OnConfirm(now); err != nil {
			return d, err
		}
	case d.OnDiscard == nil:
		return d, &definition.StateError{Message: fmt.Sprintf("%s cannot be discarded: %s", id, d.Remedy)}
	default:
		d.OnDiscard(now)
	}
	s.reconsiderServices()
	s.Tick(now)
	return all[at], nil
}

func (rec *recoverer) describeAwaited() (out []recovery.Difference) {
	r := rec.current
	if !r.Discovered {
		d := recovery.NewDifference(recovery.AwaitedNode, "", "nodes that the recovered state lacks may still register")
		d.Remedy = fmt.Sprintf("wait up to %v", discoveryPeriod)
		d.Discard, d.OnDiscard = "stop waiting", func(time.Time) {
			r.Discovered = true
			rec.write(recoveryKey, r)
		}
		out = append(out, d)
	}
	for _, peer := range slices.Sorted(maps.Keys(r.Awaited)) {
		d := recovery.NewDifference(recovery.AwaitedNode, peer, "%s has not reported, and may have newer data; "+
			"stopped and new instances with volumes wait for it", r.Awaited[peer].Host)
		d.Remedy = "start the node, or discard this if it is lost"
		if rec.policy.IsConfined(peer) {
			d.Remedy += "; if it is running, `muster doctor` shows whether it needs `muster node accept`"
		}
		d.Discard, d.OnDiscard = "continue without the node", func(time.Time) { rec.stopAwaiting(peer) }
		out = append(out, d)
	}
	for _, id := range r.OtherFrameworks {
		d := recovery.NewDifference(recovery.OtherFramework, id, "instances run under the unknown framework %s", id)
		d.Remedy = "create their services again, run `muster framework rm " + id + "`, and discard this when its tasks " +
			"have stopped; until then, no task starts on their volumes"
		d.Discard = "let tasks start on those volumes, even if that framework's tasks still write to them"
		d.OnDiscard = func(time.Time) {
			r.OtherWriters = slices.DeleteFunc(r.OtherWriters, func(w recovery.OtherWriter) bool { return w.Framework == id })
			r.OtherFrameworks = slices.DeleteFunc(r.OtherFrameworks, func(other string) bool { return other == id })
			rec.write(recoveryKey, r)
		}
		out = append(out, d)
	}
	return out
}

func (s *Scheduler) describeHeld(h recovery.HeldOperation, machines []placement.Machine) recovery.Difference {
	d := recovery.NewDifference(h.Kind, h.What, "when the recovered state was saved, muster was about to %s", h.What)
	d.Discard, d.OnDiscard = "drop the request, and keep all data", func(time.Time) {
		s.recoverer.current.RemoveHeld(h.ID())
		s.write(recoveryKey, s.recoverer.current)
	}
	switch why := s.obsolete(h); {
	case h.Kind == recovery.HeldMaintenance:
		d.Remedy = fmt.Sprintf("if that is still needed, run `muster node maintenance schedule --force %s` and "+
			"`muster node maintenance start %[1]s`; then discard this", h.Target)
	case h.Kind == recovery.HeldDrain:
		d.Remedy = "if that is still needed, run `muster node drain " + h.Target + "`; then discard this"
	case h.Kind == recovery.LaterPushes:
		d.What = "any image that was pushed after the recovered state was saved is missing, or has its earlier contents"
		d.Remedy = "push such images again with `muster image push`, before their instances restart"
		d.Discard = "remove this notice"
	case h.Kind == recovery.Rewind:
		d.What = h.Target + " had seen changes that the voters have lost, as after a restore from a disk image; " +
			"running instances and their data are kept"
		d.Remedy = "repeat your later changes to secrets, configs, users, tokens, services and jobs; " +
			"see `muster cluster recovery`, and then run `muster cluster recovery discard " + d.ID + "`"
		d.Discard = "remove this notice"
	case why != "":
		d.Remedy = "discard it, because " + why
	case s.recoverer.current.Incomplete():
		d.Remedy = "wait until all nodes have reported"
	default:
		d.Confirm, d.OnConfirm = h.What, func(now time.Time) error {
			err := s.repeat(now, h, machines)
			if err == nil {
				d.OnDiscard(now)
			}
			return err
		}
	}
	return d
}

func (rec *recoverer) describeRetention() []recovery.Difference {
	var limits []string
	for _, id := range rec.current.RetentionHeld {
		if keep := backupsKept(rec.storage.App(id)); keep > 0 {
			limits = append(limits, fmt.Sprintf("%s keeps %d", cmp.Or(storage.GroupVolumePath(id), id), keep))
		}
	}
	if len(limits) == 0 {
		return nil
	}
	d := recovery.NewDifference(recovery.HeldRetention, "",
		"old backups are not deleted, because backup.keep may be outdated: %s",
		strings.Join(limits, ", "))
	d.Remedy = "run the file of each service whose backup.keep is too low, then confirm this"
	d.Confirm, d.OnConfirm = "resume deleting old backups", func(time.Time) error {
		rec.current.RetentionHeld = nil
		rec.write(recoveryKey, rec.current)
		return nil
	}
	return []recovery.Difference{d}
}

// OpenDifferences returns how many differences of a recovery were open at the last count, which is a few seconds old.
func (s *Scheduler) OpenDifferences() int { return s.recount.open }

func hostsOf(sightings []*recovery.Sighting) string {
	hosts := map[string]bool{}
	for _, f := range sightings {
		hosts[f.Host] = true
	}
	return ListNames(slices.Sorted(maps.Keys(hosts)))
}

func (s *Scheduler) compareService(id string, machines []placement.Machine) (out []recovery.Difference) {
	sv, open := s.services[id], s.recoverer.current.SightingsOf(id, recovery.Undecided)
	if sv == nil || sv.App == nil {
		if len(open) == 0 {
			return nil
		}
		d := recovery.NewDifference(recovery.UnknownService, id, "%s has no definition, but has instances on %s", id,
			hostsOf(open))
		d.Remedy = "create the service again with `muster service run FILE`; it adopts its tasks and volumes"
		d.Discard, d.OnDiscard = "stop its tasks, and keep its volumes as orphans", func(now time.Time) {
			for _, f := range open {
				s.recoverer.dismissSighting(now, f)
			}
		}
		return []recovery.Difference{d}
	}
	out = s.storage.Conflicts(sv.volume, machines)
	rec := &s.recoverer
	return slices.Concat(out, rec.describeImageConflicts(sv), rec.describeUnmatched(sv), rec.describeAdoptions(id))
}

func (rec *recoverer) describeAdoptions(service string) []recovery.Difference {
	adopted := slices.DeleteFunc(rec.current.SightingsOf(service, recovery.Decided), func(f *recovery.Sighting) bool {
		return !f.Adopted
	})
	if len(adopted) == 0 {
		return nil
	}
	d := recovery.NewDifference(recovery.Adoption, service, "%s has adopted newer instances on %s", service,
		hostsOf(adopted))
	d.Remedy = "they restart with the stored definition, so run `muster service run FILE` if you have a newer one"
	if sv := rec.services[service]; sv != nil && len(sv.pinsOf(sv.Active).Resolved()) > 0 && !hasWritableVolume(sv.Active) {
		d.Remedy += "; they also restart with the stored image digest, so run `muster service restart --pull " +
			service + "` if they run a newer image"
	}
	d.Discard, d.OnDiscard = "remove this notice", func(time.Time) {
		for _, f := range adopted {
			f.Adopted = false
			rec.storeSighting(f)
		}
	}
	return []recovery.Difference{d}
}
