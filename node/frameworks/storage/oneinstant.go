package storage

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
	"muster/node/volumes/backups"
)

// A request that replaces the data of one member of a write set replaces that of all protected members, from one
// instant, or is rejected. This file has that rule for recoveries and reverts, and its last check for all moves from a
// copy. RestoreOmission has it for a named copy or backup, where --single-volume or a stopped writer is an exception.

// singleVolumeRemedy ends the errors of this rule.
const singleVolumeRemedy = "To use a copy anyway, run `muster volume recover COPY --single-volume`"

// affectedVolumes returns the requested volumes, followed by all that the request may have to replace or move.
func (r MoveRequest) affectedVolumes(requested []volumeRef) []volumeRef {
	all := withCompanions(slices.Clone(requested)...)
	if r.Kind != Recovery {
		return all
	}
	// The volumes of a global service have no companions, because they never leave their node.
	for n := 0; n < len(all); n++ {
		for _, member := range all[n].protectedSet() {
			if !slices.Contains(all, member) {
				all = withCompanions(append(all, member)...)
			}
		}
	}
	return all
}

// protectedSet is protectedWith for an index that may have no live copy, or a spare one that no writer would use.
func (v volumeRef) protectedSet() []volumeRef {
	live := v.live()
	if live == nil || !(volumeUser{service: v.vol}).writesTo(live, live.Host) {
		return nil
	}
	return v.vol.protectedWith(live)
}

// hasFailed reports whether a live copy is lost, or its node has not confirmed it for this request.
func (r MoveRequest) hasFailed(v volumeRef) bool {
	live := v.live()
	return live != nil && (live.IsLost() || r.Unavailable == live.ID() || slices.Contains(r.AllUnavailable, live.ID()))
}

// recoversWithSet reports whether an intact volume goes back to earlier data, because a member of its write set does.
func (r MoveRequest) recoversWithSet(v volumeRef) bool {
	if r.Kind != Recovery || r.hasFailed(v) {
		return false
	}
	return slices.ContainsFunc(v.protectedSet(), func(member volumeRef) bool {
		_, possible := member.vol.backups.newestData(member.vol, member.live(), r.OnDamage)
		return possible && r.hasFailed(member)
	})
}

// checkOneInstant returns an error unless all members of a write set have their newest data from one instant. The worker
// chooses among backups. A lost member without any data is exempt, because its writers wait until a user wipes it.
func (bs *backupSchedule) checkOneInstant(vol *Volume, live *Copy, policy protection.DamagePolicy) error {
	set := vol.protectedWith(live)
	if set == nil {
		return nil
	}
	own, possible := bs.newestData(vol, live, policy)
	if !possible {
		return nil
	}

	name := volumeRef{vol, live.Index}.name()
	for _, v := range set {
		other, found := bs.newestData(v.vol, v.live(), policy)
		if !found && !v.live().IsLost() {
			return invalid("/service", "%s has no complete copy, but has the same writer as %s: wait for %s. If that node "+
				"is lost, run `muster node gone %[3]s`, and then this command again. %s",
				v.name(), name, live.Host, singleVolumeRemedy)
		}
		if found && !own.from.AsOf.Equal(other.from.AsOf) {
			return invalid("/service", "%s and %s have the same writer, but their newest data is from different instants: "+
				"%s, and %s. Wait for %s, or restore backups with `muster volume restore`. %s",
				name, v.name(), describeData(own), describeData(other), live.Host, singleVolumeRemedy)
		}
	}
	return nil
}

// isSetInDoubt reports whether an index, or a member of its write set, may have newer data than the records know of.
func (vol *Volume) isSetInDoubt(index int) bool {
	inDoubt := func(v volumeRef) bool { return v.vol.doubtAbout(v.index) != "" }
	own := volumeRef{vol, index}
	return inDoubt(own) || slices.ContainsFunc(own.protectedSet(), inDoubt)
}

// wouldMixInstants reports whether the adoption of an idle copy would start a writer on newer data of one volume, while
// another one stays on older data. A running task shows by itself which copies belong together.
func (vol *Volume) wouldMixInstants(c *Copy, e evidence) bool {
	if e.inUse || c.hasIndex() {
		return false
	}
	return slices.ContainsFunc(volumeRef{vol, e.index}.withCommonWriter(), func(v volumeRef) bool {
		return v.vol != vol && (v.keepsOlderCopy() || v.staysAwayFrom(c.Host))
	})
}

// staysAwayFrom reports whether the live copy is on another host as recorded, and no reported copy could replace it.
func (v volumeRef) staysAwayFrom(host string) bool {
	live := v.live()
	if live.Host == host || !live.holdsData() || (live.trust != confirmed && live.trust != reported) {
		return false
	}
	return !slices.ContainsFunc(v.vol.disputedCopies(), func(c *Copy) bool { return c.Host == host })
}

// keepsOlderCopy reports whether only a user can replace the live copy, although a node has reported a newer one.
func (v volumeRef) keepsOlderCopy() bool {
	if v.live().trust != confirmed {
		return false
	}
	own := v.vol.evidenceFor(v.live())
	newer := v.vol.copiesWhere(func(c *Copy) bool {
		e := v.vol.evidenceFor(c)
		return c.state == stateUnclaimed && e.index == v.index && e.generation > own.generation
	})
	return len(newer) > 0
}

// createAutomatic starts the recovery of a lost copy without a user. Each member of a write set finds its target by
// itself, so its move joins those of the others, and they pass the barriers and their checks together.
func (mv *mover) createAutomatic(now time.Time, vol *Volume, index int, r MoveRequest, target placement.Node) *Move {
	m := mv.create(now, vol, index, r, target)
	set := volumeRef{vol, index}.protectedSet()
	if set == nil {
		return m
	}
	if _, known := mv.backups.latestOfLineage(vol, vol.liveAt(index)); r.Kind == Restore && !known {
		return m // it probably has no backup, and its failure must not keep the others from their data
	}

	for _, v := range set {
		if other := v.vol.activeMove(v.index); other != nil && other.Kind != Relocation && !other.HasReached(Stopping) {
			m.Together = cmp.Or(m.Together, other.Together)
		}
	}
	m.Together = cmp.Or(m.Together, m.ID)
	mv.store(m)
	return m
}

// awaitedMember names a member of a move's write set whose automatic recovery has yet to join it, or returns "".
func (mv *mover) awaitedMember(m *Move) string {
	if m.Together == "" || m.Kind == Relocation {
		return ""
	}
	for _, v := range (volumeRef{mv.volumes[m.Service], m.Index}).protectedSet() {
		live := v.live()
		if live.isSpare() && !v.vol.latest().IsGlobal() { // it is recovered when its service starts
			continue
		}
		if !v.vol.restoresAutomatically(live, mv.successorOf(live) != "") {
			continue
		}
		if _, possible := mv.backups.recoveryRequest(v.vol, live); possible {
			return v.name()
		}
	}
	return ""
}

// describeData describes a result of newestData.
func describeData(r MoveRequest) string {
	if r.Kind == Restore {
		return "a backup"
	}
	return describeCopy(r.from.Instance, r.from.AsOf)
}

func describeCopy(id string, asOf time.Time) string {
	return "the copy " + CopyID(id) + " from " + asOf.UTC().Format(time.RFC3339)
}

// checkRevertsWriteSet returns an error if a revert would replace only some volumes of a writer. A revert has no
// warnings, so that includes the unprotected ones.
func checkRevertsWriteSet(vol *Volume, m *Move, reverted []*Move) error {
	live := vol.liveAt(m.Index)
	if live == nil || m.Secondary == nil {
		return nil
	}
	for _, v := range vol.writtenWith(live) {
		isOwn := func(o *Move) bool { return o.Service == v.vol.id && o.Index == v.index }
		if !v.live().IsProvisional() && !slices.ContainsFunc(reverted, isOwn) {
			return invalid("/service", "%s has the same writer as %s, but would keep its current data, which can corrupt a "+
				"database. To go back anyway, run `muster volume recover %s --single-volume`",
				v.name(), volumeRef{vol, m.Index}.name(), CopyID(m.Secondary.ID()))
		}
	}
	return nil
}

// failIfInstantsDiffer fails ready moves whose copies were chosen for one instant, but are from different ones according
// to their nodes. The records lack a pass whose report was lost or late. It reports whether it has failed the moves.
func (mv *mover) failIfInstantsDiffer(now time.Time, m *Move) bool {
	settled := slices.DeleteFunc(mv.together(m), func(o *Move) bool {
		return !o.RestoresCopy() || o.Instant.IsZero() || !o.HasReached(Ready)
	})
	for n, a := range settled {
		for _, b := range settled[:n] {
			differ := a.Instant.Equal(b.Instant) && !a.Transfer.BackupTime.Equal(b.Transfer.BackupTime)
			if differ && slices.Contains(mv.WriterVolumeIDs(a.Service), b.Service) {
				mv.fail(now, m, describeCopy(a.From.ID(), a.Transfer.BackupTime)+" and "+
					describeCopy(b.From.ID(), b.Transfer.BackupTime)+" have the same writer, but are from different instants. "+
					"Wait for their next pass, or restore backups with `muster volume restore`. "+singleVolumeRemedy)
				return true
			}
		}
	}
	return false
}

// failIfBackupsDiffer is failIfInstantsDiffer for restores of the latest backups. The worker chooses for each move
// separately, so a backup that finishes in between reaches only some of them.
func (mv *mover) failIfBackupsDiffer(now time.Time, m *Move) bool {
	restored := slices.DeleteFunc(mv.together(m), func(o *Move) bool {
		isLatest := o.Kind == Restore && !o.Reverting && o.Upload == "" && !backups.IsArchive(o.Archive)
		return !isLatest || !o.HasReached(Ready) || o.Transfer.BackupTime.IsZero() || !mv.volumes[o.Service].hasBackups()
	})
	for n, a := range restored {
		for _, b := range restored[:n] {
			shareSchedule := sameSchedule(mv.definitionOf(a.Service).Backup, mv.definitionOf(b.Service).Backup)
			differ := a.Transfer.BackupTime.Unix() != b.Transfer.BackupTime.Unix()
			if shareSchedule && differ && slices.Contains(mv.WriterVolumeIDs(a.Service), b.Service) {
				mv.fail(now, m, "the backups "+a.Transfer.Archive+" and "+b.Transfer.Archive+" have the same writer, but are "+
					"from different instants: restore again, with the full name of a backup")
				return true
			}
		}
	}
	return false
}
