package storage

import (
	"fmt"
	"path"
	"slices"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/recovery"
)

// HoldCause classifies the reasons for which no task may start.
type HoldCause int

// The values of HoldCause, in the order in which MayMount tests them.
const (
	NoHold      HoldCause = iota
	Switching             // a move has stopped the index, and is about to give it another copy
	OtherWriter           // after a restored snapshot, a task of an unknown framework may write to it
	InDoubt               // after a restored snapshot, another copy may have the current data
	Searching             // the index has no copy, but may have backups
	CopyLost              // its node is gone, so it needs a restore, a recovery or a wipe
	Unconfirmed           // its node has not confirmed the directory to this leader
)

// Hold is why no task may start with an index.
type Hold struct {
	Cause  HoldCause
	Reason string // a sentence for a service's volume; for a group volume, it completes "the volume ..."
}

// MayMount returns the zero Hold if a task may mount the live copy of an index, or create its first one. It is the only
// gate: services ask it before each launch, and jobs read its answers in placement.VolumeHome.
func (vol *Volume) MayMount(index int) Hold {
	live := vol.liveAt(index)
	if m := vol.activeMove(index); m != nil && (m.HasReached(Stopping) || (vol.isDirectory && live.IsLost())) {
		return Hold{Switching, "is being moved or restored"}
	}
	if why := vol.describeOtherWriter(); why != "" {
		return Hold{OtherWriter, why}
	}
	if why := vol.doubtAbout(index); why != "" {
		if vol.isDirectory {
			why = "may be outdated, because " + why
		}
		return Hold{InDoubt, why}
	}

	switch {
	case live == nil:
		if why := vol.backups.describeSearch(vol); why != "" {
			return Hold{Searching, why}
		}
	case live.IsLost():
		return Hold{CopyLost, vol.whyLost(live)}
	case vol.isDirectory && !live.IsProvisional():
		if why := vol.group.whyUnconfirmed(live); why != "" {
			return Hold{Unconfirmed, why}
		}
	}
	return Hold{}
}

// describeOtherWriter names a task that may write to the volume, and that no scheduler can stop. It returns "" if there
// is none. All indexes wait for it, because an attach can give its data or its index to another.
func (vol *Volume) describeOtherWriter() string {
	if vol.recovery == nil {
		return ""
	}
	for _, w := range vol.recovery.OtherWriters {
		isThis := func(name string) bool { return GroupVolumeID(path.Dir(w.Service), name) == vol.id }
		if w.Service != vol.id && !slices.ContainsFunc(w.GroupVolumes, isThis) {
			continue
		}
		if vol.agents.IsGone(w.Agent) { // its tasks count as stopped, like those of this scheduler
			continue
		}

		why := fmt.Sprintf("may still be in use on %s, by a task of an unknown framework: run `muster framework rm %s`, "+
			"and when that task has stopped, `muster cluster recovery discard %s`",
			w.Host, w.Framework, recovery.DifferenceID(recovery.OtherFramework, w.Framework))
		if vol.isDirectory {
			return why
		}
		return "its data " + why
	}
	return ""
}

const awaitsFirstRestore = "has backups but no data: see `muster status`"

func (vol *Volume) whyLost(c *Copy) string {
	switch {
	case !vol.isDirectory:
		return vol.describeLoss(c)
	case c.isOnlyInBackups():
		return awaitsFirstRestore
	}
	return "was lost with " + c.Host + ": see `muster status`"
}

func (g *groupVolume) whyUnconfirmed(live *Copy) string {
	switch a := g.arrangements[live.id]; {
	case a != nil && a.problem != "" && !a.done:
		return fmt.Sprintf("is unavailable on %s: %s", live.Host, a.problem)
	case a == nil || !a.done || g.unused:
		return "is on " + live.Host + ", which has not confirmed that yet"
	}
	return ""
}

// isSwitching reports whether a move has stopped an index.
func (vol *Volume) isSwitching(index int) bool {
	m := vol.activeMove(index)
	return m != nil && m.HasReached(Stopping)
}

// doubtAbout returns why an index may not have its current data after a restored snapshot, or "". Such an index is
// neither started, copied nor backed up.
func (vol *Volume) doubtAbout(index int) string {
	if vol.recovery == nil || vol.active() == nil {
		return ""
	}
	if why := vol.findDoubt(index); why != "" {
		return why + ": see `muster cluster recovery`"
	}
	return ""
}

func (vol *Volume) findDoubt(index int) string {
	rivals := vol.disputedCopies()
	if !vol.active().IsResident() {
		if slices.ContainsFunc(rivals, func(c *Copy) bool { return vol.evidenceFor(c).inUse }) {
			return "newer instances have volumes that the recovered definition lacks"
		}
		return ""
	}

	live, subject := vol.liveAt(index), fmt.Sprint("instance ", index)
	if vol.isDirectory {
		if live == nil {
			return "" // a directory gets its first copy only after all nodes have been searched
		}
		subject = "the volume"
	}
	isTrusted := live != nil && live.trust == confirmed && (vol.isDirectory || !live.isOnlyInBackups())

	switch {
	case live == nil:
	case vol.isMissing(live):
		return fmt.Sprintf("the volume of %s no longer exists on %s", subject, live.Host)
	case live.trust == disputed && !vol.isDirectory:
		return subject + " has switched volumes since the recovered state was saved"
	}
	for _, c := range rivals {
		e := vol.evidenceFor(c)
		mayHaveIndex := e.index == index || (e.index == instance.NoIndex && !vol.isDirectory)
		if c != live && ((e.index == index && e.running) || (!isTrusted && mayHaveIndex)) {
			return fmt.Sprintf("%s may have the current data of %s", c.Host, subject)
		}
	}
	if live != nil && vol.wasLeft(live) {
		return "its users have left " + live.Host + " since the recovered state was saved"
	}
	if !isTrusted && vol.awaitsReports() {
		return "not all nodes have reported their volumes since the recovery"
	}
	return ""
}
