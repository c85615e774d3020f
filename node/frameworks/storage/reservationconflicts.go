package storage

import (
	"fmt"
	"strings"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/recovery"
)

// This file reports what the judge cannot decide about reservations, and the orphans.

// Conflicts returns the disputed and the missing copies of a service.
func (cat *Catalog) Conflicts(vol *Volume, machines []placement.Machine) (out []recovery.Difference) {
	var candidates []string
	for _, c := range vol.disputedCopies() {
		out = append(out, cat.describeConflict(vol, c, machines))
		candidates = append(candidates, c.id+" on "+c.Host)
	}
	for _, live := range vol.liveCopies() {
		if vol.isMissing(live) {
			out = append(out, vol.describeMissing(live, candidates, machines))
		}
	}
	return out
}

func (cat *Catalog) describeConflict(vol *Volume, c *Copy, machines []placement.Machine) recovery.Difference {
	e := vol.evidenceFor(c)
	d := recovery.NewDifference(recovery.Conflict, c.id, "%s on %s (generation %d) ", c.id, c.Host, e.generation)
	if c.hasIndex() && !(c.isSpare() && e.inUse) {
		d.What += fmt.Sprintf("belonged to instance %d, which has switched volumes since", c.Index)
		d.Remedy = "start the node that has the newer data, or attach that data with `muster volume recover`" +
			vol.suggestBackups(c)
		d.Confirm = fmt.Sprintf("use these volumes for instance %d, although they may be outdated", c.Index)
		d.OnConfirm = func(now time.Time) error {
			cat.backups.followChoice(now, vol, c)
			vol.accept(c)
			return nil
		}
		return d
	}

	if e.index == instance.NoIndex {
		d.What += "may have the current data of an instance"
	} else {
		d.What += fmt.Sprint("has run as instance ", e.index)
		if holder := vol.liveAt(e.index); holder != nil {
			d.What += ", which also has volumes on " + holder.Host
		}
		d.Confirm = fmt.Sprintf("restart instance %d with these volumes, and keep its other ones as a spare", e.index)
		d.OnConfirm = func(now time.Time) error { return cat.AttachVolumes(now, c.id, e.index, machines) }
	}
	switch pass := cat.orphanedCopies[c.id].AsOf; {
	case !pass.IsZero():
		d.What += "; it is a complete standby copy from " + pass.UTC().Format(time.RFC3339)
	case e.unused:
		d.What += "; no task has used it, so it may be empty or an unfinished copy"
	case e.running:
		d.What += "; its task is still running"
	}

	d.Remedy = "if it has the data that you want, run " + AttachCommand(c.id, e.index)
	if !declaresVolumes(vol.latest(), c.Volumes) {
		d.Remedy = "its volumes are not those that the service declares: create the service again from its current file"
		d.Confirm = ""
		d.OnConfirm = nil
	}
	d.Discard = "stop its task, and keep its volumes as an orphan"
	d.OnDiscard = func(time.Time) { vol.dismiss(c) }
	return d
}

func (vol *Volume) describeMissing(live *Copy, candidates []string, machines []placement.Machine) recovery.Difference {
	d := recovery.NewDifference(recovery.MissingVolume, live.id, "the volume of instance %d of %s no longer exists on %s",
		live.Index, vol.id, live.Host)
	d.Remedy = fmt.Sprintf("start the node that has the data, or run `muster volume undelete %s` or "+
		"`muster volume restore %[1]s --index %d`", vol.id, live.Index)
	if len(candidates) > 0 {
		d.Remedy = "attach the volume that has its data, which may be " + strings.Join(candidates, " or ")
	}
	d.Discard = "start the instance with an empty volume"
	d.OnDiscard = func(time.Time) { vol.vacate(live, vol.forget) }

	if _, r, found := placement.FindReservation(machines, live.id); found && len(r.Volumes) > 0 {
		d.Confirm = "use the volume, which has reappeared on " + r.Host
		d.OnConfirm = func(time.Time) error {
			f := vol.recovery.SightingOf(live.id)
			f.Dormant = true
			f.Generation = r.Generation
			vol.observe(live, seenIdle)
			vol.accept(live)
			return nil
		}
	}
	return d
}

// Orphans returns a notice for each copy on the machines that belongs to no instance, and is not in dispute.
func (cat *Catalog) Orphans(machines []placement.Machine) (out []recovery.Difference) {
	for _, v := range cat.Volumes(machines) {
		f := cat.recovery.SightingOf(v.Instance)
		isOpen := f != nil && f.Verdict != recovery.Decided
		if (v.State != Orphaned && !cat.outlivesSource(v)) || len(v.Volumes) == 0 || isOpen {
			continue
		}

		d := recovery.NewDifference(recovery.Orphan, v.Instance, "no instance uses the volumes of %s on %s",
			v.Instance, v.Host)
		if !v.AsOf.IsZero() {
			d.What += ", which are a complete copy from " + v.AsOf.UTC().Format(time.RFC3339)
		}
		d.Remedy = fmt.Sprintf("to read their data, run `muster volume backup %s FILE`; to use it, run ",
			CopyID(v.Instance)) + AttachCommand(v.Instance, v.CopyOf)
		if f == nil && cat.mayHaveNewerData(v) {
			d.Service = v.Service
			d.Remedy += fmt.Sprintf("; to delete it, run `muster volume rm %s`", CopyID(v.Instance))
		}
		out = append(out, d)
	}
	return out
}
