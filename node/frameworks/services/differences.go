package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/recovery"
)

// RecoveryPath is the route that lists the differences. POST RecoveryPath/ID/confirm and /discard resolve one.
const RecoveryPath = "/muster/v1/recovery"

// Kinds of a Difference, in addition to those of a HeldOperation.
const (
	AwaitedNode    = "node"       // a node has not reported since the recovery
	UnknownService = "service"    // nodes have instances of a service without a definition
	Conflict       = "conflict"   // volumes may or may not be an instance's current ones
	MissingVolume  = "missing"    // an instance's volumes no longer exist
	OtherFramework = "framework"  // tasks belong to a framework that the recovered state lacks
	HeldRetention  = "retention"  // old backups are not deleted, because backup.keep may be outdated
	Completion     = "completion" // instances of a one-time service may have completed
	Superseded     = "superseded" // a service may have been replaced by another writer of its group volumes
	Adoption       = "adopted"    // instances are newer than the recovered state
	Orphan         = "orphan"     // volumes belong to no instance
	ImageConflict  = "digest"     // instances with volumes may have run a newer image than the stored one
	UnmatchedNode  = "constraint" // instances of a global service run on nodes that its constraints exclude
	StartedEmpty   = "empty"      // an instance has started empty after its volumes were lost
	LostImage      = "image"      // no node has a pushed image
)

// Difference is a disagreement between the stored state and the nodes, or an operation that waits for a confirmation.
type Difference struct {
	ID      string `json:"id"`
	Kind    string `json:"kind"`
	What    string `json:"what"`
	Remedy  string `json:"remedy,omitempty"`  // what to do, other than confirming or discarding
	Confirm string `json:"confirm,omitempty"` // the effect of confirming it; "" if that is not possible
	Discard string `json:"discard,omitempty"` // the effect of discarding it, which never deletes data

	// Service is set if that service may be running without its latest data.
	Service string `json:"serviceId,omitempty"`
	// Owner names the service or group volume whose data is in question, if any.
	Owner string `json:"-"`

	confirm func(now time.Time) error
	discard func(now time.Time)
}

// RecoveryReport is the response of RecoveryPath.
type RecoveryReport struct {
	Differences []Difference `json:"differences"`
}

// NewDifference returns a Difference whose ID depends only on its kind and subject.
func NewDifference(kind, subject, format string, args ...any) Difference {
	return Difference{ID: recovery.DifferenceID(kind, subject), Kind: kind, What: fmt.Sprintf(format, args...)}
}

// ownedBy sets the Owner of some differences, and returns them.
func ownedBy(owner string, all ...Difference) []Difference {
	for n := range all {
		all[n].Owner = owner
	}
	return all
}

// Open reports whether something waits until the difference is resolved.
func (d Difference) Open() bool {
	return !slices.Contains([]string{Adoption, Orphan, StartedEmpty, recovery.LaterPushes, recovery.Rewind}, d.Kind)
}

// Differences returns the differences that a recovery has found, and the orphaned volumes of the given machines.
func (s *Scheduler) Differences(machines []placement.Machine) (out []Difference) {
	if s.recoverer.current != nil {
		out = s.recoverer.describeAwaited()
	}
	out = append(out, s.describeCopyConflicts()...) // an instance can use only volumes that are next to its shared ones
	if r := s.recoverer.current; r != nil {
		for _, id := range slices.Sorted(maps.Keys(r.Sightings)) {
			out = append(out, ownedBy(id, s.compareService(id, machines)...)...)
		}
		for _, h := range r.Held {
			out = append(out, s.describeHeld(h, machines))
		}
		for _, id := range slices.Sorted(maps.Keys(r.Unfinished)) {
			out = append(out, s.recoverer.describeCompletion(s.services[id])...)
		}
		out = slices.Concat(out, s.recoverer.describeSuperseded(), s.recoverer.describeRetention())
	}
	for _, v := range s.Volumes(machines) {
		f := s.recoverer.current.SightingOf(v.Instance)
		if (v.State == Orphaned || s.outlivesSource(v)) && len(v.Volumes) > 0 && (f == nil || f.Verdict == recovery.Decided) {
			d := NewDifference(Orphan, v.Instance, "no instance uses the volumes of %s on %s", v.Instance, v.Host)
			if !v.AsOf.IsZero() {
				d.What += ", which are a complete copy from " + v.AsOf.UTC().Format(time.RFC3339)
			}
			d.Remedy = fmt.Sprintf("to read their data, run `muster volume backup %s FILE`; to use it, run ",
				CopyID(v.Instance)) + attachCommand(v.Instance, v.CopyOf)
			if f == nil && s.mayHaveNewerData(v) {
				d.Service = v.Service
				d.Remedy += fmt.Sprintf("; to delete it, run `muster volume rm %s`", CopyID(v.Instance))
			}
			out = append(out, d)
		}
	}
	return append(out, s.describeEmptyStarts()...)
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

// attachCommand returns the command that gives volumes to an index. For NoIndex, the CLI asks if the service has several.
func attachCommand(id string, index int) string {
	if index == instance.NoIndex {
		return fmt.Sprintf("`muster volume recover %s`", CopyID(id))
	}
	return fmt.Sprintf("`muster volume recover %s --index %d`", CopyID(id), index)
}

// ResolveDifference confirms or discards a difference. For an operation outside this scheduler, both only remove it.
func (s *Scheduler) ResolveDifference(now time.Time, id string, confirm bool, machines []placement.Machine) (Difference, error) {
	s.settle(now)
	all := s.Differences(machines)
	at := slices.IndexFunc(all, func(d Difference) bool { return d.ID == id })
	if at < 0 {
		return Difference{}, fmt.Errorf("the difference %.80q %w: list them with `muster cluster recovery`",
			id, ErrUnknown)
	}
	switch d := all[at]; {
	case confirm && d.confirm == nil:
		return d, &StateError{fmt.Sprintf("%s cannot be confirmed: %s", id, d.Remedy)}
	case confirm:
		if err := d.confirm(now); err != nil {
			return d, err
		}
	case d.discard == nil:
		return d, &StateError{fmt.Sprintf("%s cannot be discarded: %s", id, d.Remedy)}
	default:
		d.discard(now)
	}
	s.reconsiderServices()
	s.Tick(now)
	return all[at], nil
}

func (rec *recoverer) describeAwaited() (out []Difference) {
	r := rec.current
	if !r.Discovered {
		d := NewDifference(AwaitedNode, "", "nodes that the recovered state lacks may still register")
		d.Remedy = fmt.Sprintf("wait up to %v", discoveryPeriod)
		d.Discard, d.discard = "stop waiting", func(time.Time) {
			r.Discovered = true
			rec.write(recoveryKey, r)
		}
		out = append(out, d)
	}
	for _, peer := range slices.Sorted(maps.Keys(r.Awaited)) {
		d := NewDifference(AwaitedNode, peer, "%s has not reported, and may have newer data; "+
			"stopped and new instances with volumes wait for it", r.Awaited[peer].Host)
		d.Remedy = "start the node, or discard this if it is lost"
		if rec.policy.IsConfined(peer) {
			d.Remedy += "; if it is running, `muster doctor` shows whether it needs `muster node accept`"
		}
		d.Discard, d.discard = "continue without the node", func(time.Time) { rec.stopAwaiting(peer) }
		out = append(out, d)
	}
	for _, id := range r.OtherFrameworks {
		d := NewDifference(OtherFramework, id, "instances run under the unknown framework %s", id)
		d.Remedy = "create their services again, then run `muster framework rm " + id + "` to restart them on their data"
		d.Discard, d.discard = "remove this notice", func(time.Time) {
			r.OtherFrameworks = slices.DeleteFunc(r.OtherFrameworks, func(other string) bool { return other == id })
			rec.write(recoveryKey, r)
		}
		out = append(out, d)
	}
	return out
}

func (s *Scheduler) describeHeld(h recovery.HeldOperation, machines []placement.Machine) Difference {
	d := NewDifference(h.Kind, h.What, "when the recovered state was saved, muster was about to %s", h.What)
	d.Discard, d.discard = "drop the request, and keep all data", func(time.Time) {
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
		d.Confirm, d.confirm = h.What, func(now time.Time) error {
			err := s.repeat(now, h, machines)
			if err == nil {
				d.discard(now)
			}
			return err
		}
	}
	return d
}

func (rec *recoverer) describeRetention() []Difference {
	var limits []string
	for _, id := range rec.current.RetentionHeld {
		if keep := backupsKept(rec.App(id)); keep > 0 {
			limits = append(limits, fmt.Sprintf("%s keeps %d", cmp.Or(GroupVolumePath(id), id), keep))
		}
	}
	if len(limits) == 0 {
		return nil
	}
	d := NewDifference(HeldRetention, "", "old backups are not deleted, because backup.keep may be outdated: %s",
		strings.Join(limits, ", "))
	d.Remedy = "run the file of each service whose backup.keep is too low, then confirm this"
	d.Confirm, d.confirm = "resume deleting old backups", func(time.Time) error {
		rec.current.RetentionHeld = nil
		rec.write(recoveryKey, rec.current)
		return nil
	}
	return []Difference{d}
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

func (s *Scheduler) compareService(id string, machines []placement.Machine) (out []Difference) {
	sv, open := s.services[id], s.recoverer.current.SightingsOf(id, recovery.Undecided)
	if sv == nil || sv.App == nil {
		if len(open) == 0 {
			return nil
		}
		d := NewDifference(UnknownService, id, "%s has no definition, but has instances on %s", id, hostsOf(open))
		d.Remedy = "create the service again with `muster service run FILE`; it adopts its tasks and volumes"
		d.Discard, d.discard = "stop its tasks, and keep its volumes as orphans", func(now time.Time) {
			for _, f := range open {
				s.recoverer.dismissSighting(now, f)
			}
		}
		return []Difference{d}
	}
	var candidates []string
	for _, f := range open {
		if f.Resident() {
			out, candidates = append(out, s.describeConflict(sv, f, machines)), append(candidates, f.ID()+" on "+f.Host)
		}
	}
	for _, i := range sv.sortedInstances() {
		if s.recoverer.current.VolumesMissing(i) {
			out = append(out, s.recoverer.describeMissing(i, candidates, machines))
		}
	}
	rec := &s.recoverer
	return slices.Concat(out, rec.describeImageConflicts(sv), rec.describeUnmatched(sv), rec.describeAdoptions(id))
}

func (rec *recoverer) describeAdoptions(service string) []Difference {
	adopted := slices.DeleteFunc(rec.current.SightingsOf(service, recovery.Decided), func(f *recovery.Sighting) bool {
		return !f.Adopted
	})
	if len(adopted) == 0 {
		return nil
	}
	d := NewDifference(Adoption, service, "%s has adopted newer instances on %s", service, hostsOf(adopted))
	d.Remedy = "they restart with the stored definition, so run `muster service run FILE` if you have a newer one"
	if sv := rec.services[service]; sv != nil && len(sv.pinsOf(sv.Active).Resolved()) > 0 && !hasWritableVolume(sv.Active) {
		d.Remedy += "; they also restart with the stored image digest, so run `muster service restart --pull " +
			service + "` if they run a newer image"
	}
	d.Discard, d.discard = "remove this notice", func(time.Time) {
		for _, f := range adopted {
			f.Adopted = false
			rec.storeSighting(f)
		}
	}
	return []Difference{d}
}

func (s *Scheduler) describeConflict(sv *Service, f *recovery.Sighting, machines []placement.Machine) Difference {
	d := NewDifference(Conflict, f.ID(), "%s on %s (generation %d) ", f.ID(), f.Host, f.ExpectedGeneration())
	if own := s.instance(f.ID()); own != nil && !(own.Spare && f.InUse) {
		d.What += fmt.Sprintf("belonged to instance %d, which has switched volumes since", own.Index)
		d.Remedy = "start the node that has the newer data, or attach that data with `muster volume recover`"
		d.Confirm = fmt.Sprintf("use these volumes for instance %d, although they may be outdated", own.Index)
		d.confirm = func(now time.Time) error {
			s.recoverer.acceptVolumes(now, own)
			s.storeInstance(own)
			return nil
		}
		return d
	}
	if f.Index == instance.NoIndex {
		d.What += "may have the current data of an instance"
	} else {
		index := strconv.Itoa(f.Index)
		d.What += "has run as instance " + index
		if holder := sv.residentAt(f.Index); holder != nil {
			d.What += ", which also has volumes on " + holder.Host
		}
		d.Confirm = "restart instance " + index + " with these volumes, and keep its other ones as a spare"
		d.confirm = func(now time.Time) error { return s.AttachVolumes(now, f.ID(), f.Index, machines) }
	}
	if pass := s.orphanedCopies[f.ID()].AsOf; !pass.IsZero() {
		d.What += "; it is a complete standby copy from " + pass.UTC().Format(time.RFC3339)
	} else if f.Unused {
		d.What += "; no task has used it, so it may be empty or an unfinished copy"
	} else if !f.Dormant {
		d.What += "; its task is still running"
	}
	d.Remedy = "if it has the data that you want, run " + attachCommand(f.ID(), f.Index)
	if !recovery.DeclaresVolumes(sv.App, f.Volumes) {
		d.Remedy = "its volumes are not those that the service declares: create the service again from its current file"
		d.Confirm, d.confirm = "", nil
	}
	d.Discard = "stop its task, and keep its volumes as an orphan"
	d.discard = func(now time.Time) { s.recoverer.dismissSighting(now, f) }
	return d
}

func (rec *recoverer) describeMissing(i *Instance, candidates []string, machines []placement.Machine) Difference {
	d := NewDifference(MissingVolume, i.ID(), "the volume of instance %d of %s no longer exists on %s",
		i.Index, i.Service, i.Host)
	d.Remedy = fmt.Sprintf("start the node that has the data, or run `muster volume undelete %s` or "+
		"`muster volume restore %[1]s --index %d`", i.Service, i.Index)
	if len(candidates) > 0 {
		d.Remedy = "attach the volume that has its data, which may be " + strings.Join(candidates, " or ")
	}
	d.Discard, d.discard = "start the instance with an empty volume", func(time.Time) { rec.dropMissing(i) }
	for _, m := range machines {
		for _, r := range m.Reservations() {
			if r.Instance != i.ID() || len(r.Volumes) == 0 {
				continue
			}
			d.Confirm, d.confirm = "use the volume, which has reappeared on "+r.Host, func(now time.Time) error {
				f := rec.current.SightingOf(i.ID())
				f.Verdict, f.Dormant, f.Generation = recovery.Decided, true, r.Generation
				rec.acceptVolumes(now, i)
				rec.storeInstance(i)
				return nil
			}
		}
	}
	return d
}
