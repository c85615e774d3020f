package services

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/placement"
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
	Adoption       = "adopted"    // instances are newer than the recovered state
	Orphan         = "orphan"     // volumes belong to no instance
	ImageConflict  = "digest"     // instances with volumes may have run a newer image than the stored one
	UnmatchedNode  = "constraint" // instances of a global service run on nodes that its constraints exclude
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

	confirm func(now time.Time) error
	discard func(now time.Time)
}

// RecoveryReport is the response of RecoveryPath.
type RecoveryReport struct {
	Differences []Difference `json:"differences"`
}

// NewDifference returns a Difference whose ID depends only on its kind and subject.
func NewDifference(kind, subject, format string, args ...any) Difference {
	return Difference{ID: differenceID(kind, subject), Kind: kind, What: fmt.Sprintf(format, args...)}
}

func differenceID(kind, subject string) string {
	return fmt.Sprintf("%s-%.4x", kind, sha256.Sum256([]byte(subject)))
}

// Open reports whether something waits until the difference is resolved.
func (d Difference) Open() bool {
	return d.Kind != Adoption && d.Kind != Orphan && d.Kind != LaterPushes
}

// Differences returns the differences that a recovery has found, and the orphaned volumes of the given machines.
func (s *Scheduler) Differences(machines []placement.Machine) (out []Difference) {
	if r := s.recovery; r != nil {
		out = s.describeAwaited()
		for _, id := range slices.Sorted(maps.Keys(r.sightings)) {
			out = append(out, s.compareService(id, machines)...)
		}
		for _, h := range r.Held {
			out = append(out, s.describeHeld(h, machines))
		}
		for _, id := range slices.Sorted(maps.Keys(r.Unfinished)) {
			out = append(out, s.describeCompletion(s.services[id])...)
		}
		out = append(out, s.describeRetention()...)
	}
	for _, v := range s.Volumes(machines) {
		f := s.sightingOf(v.Instance)
		if v.State == Orphaned && len(v.Volumes) > 0 && (f == nil || f.Verdict == decided) {
			d := NewDifference(Orphan, v.Instance, "no instance uses the volumes of %s on %s", v.Instance, v.Host)
			d.Remedy = "check whether you need their data; to use it, run " + attachCommand(v.Instance, "INDEX")
			out = append(out, d)
		}
	}
	return out
}

func attachCommand(instance, index string) string {
	return fmt.Sprintf("`muster service attach %s %s %s`", placement.ServiceOf(instance), instance, index)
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

func (s *Scheduler) describeAwaited() (out []Difference) {
	r := s.recovery
	if !r.Discovered {
		d := NewDifference(AwaitedNode, "", "nodes that the recovered state lacks may still register")
		d.Remedy = fmt.Sprintf("wait up to %v", discoveryPeriod)
		d.Discard, d.discard = "stop waiting", func(time.Time) {
			r.Discovered = true
			s.write(recoveryKey, r)
		}
		out = append(out, d)
	}
	for _, peer := range slices.Sorted(maps.Keys(r.awaited)) {
		d := NewDifference(AwaitedNode, peer, "%s has not reported, and may have newer data; "+
			"stopped and new instances with volumes wait for it", r.awaited[peer].Host)
		d.Remedy = "start the node, or discard this if it is lost"
		if s.policy.IsConfined != nil && s.policy.IsConfined(peer) {
			d.Remedy += "; if it is running, `muster doctor` shows whether it needs `muster node accept`"
		}
		d.Discard, d.discard = "continue without the node", func(time.Time) { s.stopAwaiting(peer) }
		out = append(out, d)
	}
	for _, id := range r.OtherFrameworks {
		d := NewDifference(OtherFramework, id, "instances run under the unknown framework %s", id)
		d.Remedy = "create their services again, then run `muster teardown " + id + "` to restart them on their data"
		d.Discard, d.discard = "remove this notice", func(time.Time) {
			r.OtherFrameworks = slices.DeleteFunc(r.OtherFrameworks, func(other string) bool { return other == id })
			s.write(recoveryKey, r)
		}
		out = append(out, d)
	}
	return out
}

func (s *Scheduler) describeHeld(h HeldOperation, machines []placement.Machine) Difference {
	d := NewDifference(h.Kind, h.What, "when the recovered state was saved, muster was about to %s", h.What)
	d.Discard, d.discard = "drop the request, and keep all data", func(time.Time) {
		s.recovery.removeHeld(h.ID())
		s.write(recoveryKey, s.recovery)
	}
	switch why := s.obsolete(h); {
	case h.Kind == HeldMaintenance:
		d.Remedy = fmt.Sprintf("if that is still needed, run `muster maintenance schedule --force %s` and "+
			"`muster maintenance start %[1]s`; then discard this", h.Target)
	case h.Kind == HeldDrain:
		d.Remedy = "if that is still needed, run `muster drain " + h.Target + "`; then discard this"
	case h.Kind == LaterPushes:
		d.What = "any image that was pushed after the recovered state was saved is missing, or has its earlier contents"
		d.Remedy = "push such images again with `muster image push`, before their instances restart"
		d.Discard = "remove this notice"
	case why != "":
		d.Remedy = "discard it, because " + why
	case s.recovery.incomplete():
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

func (s *Scheduler) describeRetention() []Difference {
	var limits []string
	for _, id := range s.recovery.RetentionHeld {
		if keep := backupsKept(s.App(id)); keep > 0 {
			limits = append(limits, fmt.Sprintf("%s keeps %d", id, keep))
		}
	}
	if len(limits) == 0 {
		return nil
	}
	d := NewDifference(HeldRetention, "", "old backups are not deleted, because backup.keep may be outdated: %s",
		strings.Join(limits, ", "))
	d.Remedy = "run the file of each service whose backup.keep is too low, then confirm this"
	d.Confirm, d.confirm = "resume deleting old backups", func(time.Time) error {
		s.recovery.RetentionHeld = nil
		s.write(recoveryKey, s.recovery)
		return nil
	}
	return []Difference{d}
}

// OpenDifferences returns how many differences of a recovery were open at the last count, which is a few seconds old.
func (s *Scheduler) OpenDifferences() int {
	if s.recovery == nil {
		return 0
	}
	return s.recovery.open
}

func hostsOf(sightings []*sighting) string {
	hosts := map[string]bool{}
	for _, f := range sightings {
		hosts[f.Host] = true
	}
	return listNames(slices.Sorted(maps.Keys(hosts)))
}

func (s *Scheduler) compareService(id string, machines []placement.Machine) (out []Difference) {
	sv, open := s.services[id], s.sightingsOf(id, undecided)
	if sv == nil || sv.App == nil {
		if len(open) == 0 {
			return nil
		}
		d := NewDifference(UnknownService, id, "%s has no definition, but has instances on %s", id, hostsOf(open))
		d.Remedy = "create the service again with `muster service run FILE`; it adopts its tasks and volumes"
		d.Discard, d.discard = "stop its tasks, and keep its volumes as orphans", func(now time.Time) {
			for _, f := range open {
				s.dismissSighting(now, f)
			}
		}
		return []Difference{d}
	}
	var candidates []string
	for _, f := range open {
		if f.resident() {
			out, candidates = append(out, s.describeConflict(sv, f, machines)), append(candidates, f.ID()+" on "+f.Host)
		}
	}
	for _, i := range sv.sortedInstances() {
		if s.volumesMissing(i) {
			out = append(out, s.describeMissing(i, candidates, machines))
		}
	}
	return slices.Concat(out, s.describeImageConflicts(sv), s.describeUnmatched(sv), s.describeAdoptions(id))
}

func (s *Scheduler) describeAdoptions(service string) []Difference {
	adopted := slices.DeleteFunc(s.sightingsOf(service, decided), func(f *sighting) bool { return !f.Adopted })
	if len(adopted) == 0 {
		return nil
	}
	d := NewDifference(Adoption, service, "%s has adopted newer instances on %s", service, hostsOf(adopted))
	d.Remedy = "they restart with the stored definition, so run `muster service run FILE` if you have a newer one"
	if sv := s.services[service]; sv != nil && len(sv.pinsOf(sv.Active).Resolved()) > 0 && !hasWritableVolume(sv.Active) {
		d.Remedy += "; they also restart with the stored image digest, so run `muster service restart --pull " +
			service + "` if they run a newer image"
	}
	d.Discard, d.discard = "remove this notice", func(time.Time) {
		for _, f := range adopted {
			f.Adopted = false
			s.storeSighting(f)
		}
	}
	return []Difference{d}
}

func (s *Scheduler) describeConflict(sv *Service, f *sighting, machines []placement.Machine) Difference {
	d := NewDifference(Conflict, f.ID(), "%s on %s (generation %d) ", f.ID(), f.Host, f.generation())
	if own := s.instance(f.ID()); own != nil && !(own.Spare && f.InUse) {
		d.What += fmt.Sprintf("belonged to instance %d, which has switched volumes since", own.Index)
		d.Remedy = "start the node that has the newer data, or attach that data with `muster service attach`"
		d.Confirm = fmt.Sprintf("use these volumes for instance %d, although they may be outdated", own.Index)
		d.confirm = func(now time.Time) error {
			s.acceptVolumes(now, own)
			s.storeInstance(own)
			return nil
		}
		return d
	}
	index := "INDEX"
	if f.Index == noIndex {
		d.What += "may have the current data of an instance"
	} else {
		index = strconv.Itoa(f.Index)
		d.What += "has run as instance " + index
		if holder := sv.residentAt(f.Index); holder != nil {
			d.What += ", which also has volumes on " + holder.Host
		}
		d.Confirm = "restart instance " + index + " with these volumes, and keep its other ones as a spare"
		d.confirm = func(now time.Time) error { return s.AttachVolumes(now, f.ID(), f.Index, machines) }
	}
	if f.Unused {
		d.What += "; no task has used it, so it may be empty or an unfinished copy"
	} else if !f.Dormant {
		d.What += "; its task is still running"
	}
	d.Remedy = "if it has the data that you want, run " + attachCommand(f.ID(), index)
	if !declaresVolumes(sv.App, f.Volumes) {
		d.Remedy = "its volumes are not those that the service declares: create the service again from its current file"
		d.Confirm, d.confirm = "", nil
	}
	d.Discard = "stop its task, and keep its volumes as an orphan"
	d.discard = func(now time.Time) { s.dismissSighting(now, f) }
	return d
}

func (s *Scheduler) describeMissing(i *Instance, candidates []string, machines []placement.Machine) Difference {
	d := NewDifference(MissingVolume, i.ID(), "the volume of instance %d of %s no longer exists on %s",
		i.Index, i.Service, i.Host)
	d.Remedy = "start the node that has the data, or use `muster volume undelete` or `muster volume restore`"
	if len(candidates) > 0 {
		d.Remedy = "attach the volume that has its data, which may be " + strings.Join(candidates, " or ")
	}
	d.Discard, d.discard = "start the instance with an empty volume", func(time.Time) { s.dropMissing(i) }
	for _, m := range machines {
		for _, r := range m.Reservations() {
			if r.Instance != i.ID() || len(r.Volumes) == 0 {
				continue
			}
			d.Confirm, d.confirm = "use the volume, which has reappeared on "+r.Host, func(now time.Time) error {
				f := s.sightingOf(i.ID())
				f.Verdict, f.Dormant, f.Generation = decided, true, r.Generation
				s.acceptVolumes(now, i)
				s.storeInstance(i)
				return nil
			}
		}
	}
	return d
}
