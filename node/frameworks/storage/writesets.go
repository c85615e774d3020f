package storage

import (
	"cmp"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage/protection"
)

// The volumes on a node that are connected by common writers are a write set. A database cannot start on a log and data
// files of different instants, so a write set is copied, backed up and recovered as one.

// writtenWith returns the write set of an instance's volumes, sorted, or nil if it has no other member. It includes the
// spare volumes on which a writer would start again.
func (vol *Volume) writtenWith(live *Copy) []volumeRef {
	if (vol.group == nil && len(vol.GroupMounts()) == 0) || vol.liveAt(live.Index) != live {
		return nil
	}
	set := []volumeRef{{vol, live.Index}}
	add := func(u volumeUser, others ...*Volume) {
		for _, other := range others {
			for _, o := range other.liveBeside(live) {
				v := volumeRef{other, o.Index}
				if other.latest() != nil && v.live() == o && u.writesTo(o, live.Host) && !slices.Contains(set, v) {
					set = append(set, v)
				}
			}
		}
	}
	for n := 0; n < len(set); n++ {
		for _, u := range vol.writersAt(set[n].vol.id, set[n].live()) {
			add(u, vol.trackedAmong(u.group, u.writtenMounts())...)
			if u.service != nil && set[n].vol.group != nil {
				add(u, u.service)
			}
		}
	}
	if len(set) == 1 {
		return nil
	}
	slices.SortFunc(set, compareRefs)
	return set
}

// liveBeside returns the live and lost copies on the machine that has a copy of another volume. When a machine gets a new
// agent ID, each of its copies follows by itself, and a missing one never does.
func (vol *Volume) liveBeside(other *Copy) []*Copy {
	if found := vol.live.OnAgent[other.Agent]; len(found) > 0 || other.isOnlyInBackups() {
		return found
	}
	var found []*Copy
	for c := range vol.live.Of {
		if c.Host == other.Host && !c.isOnlyInBackups() {
			found = append(found, c)
		}
	}
	return sortByID(found)
}

// protectedWith returns the members of a write set that have data, and standby copies or backups. It returns nil if
// there are fewer than two.
func (vol *Volume) protectedWith(live *Copy) []volumeRef {
	set := slices.DeleteFunc(vol.writtenWith(live), func(v volumeRef) bool {
		return v.live().IsProvisional() || !v.vol.isCaptured()
	})
	if len(set) < 2 || !slices.Contains(set, volumeRef{vol, live.Index}) {
		return nil
	}
	return set
}

// isCaptured reports whether the definition asks for standby copies or backups.
func (vol *Volume) isCaptured() bool { return vol.wantsStandby() || vol.hasBackups() }

// needsStandby reports whether a live copy gets a new standby copy. A spare does only as a member of a write set.
func (vol *Volume) needsStandby(live *Copy) bool {
	return !live.isSpare() || volumeRef{vol, live.Index}.protectedSet() != nil
}

// isBackedUp reports whether a schedule covers a live copy. It covers a spare only together with a group volume, whose
// backups could otherwise not be restored with it.
func (vol *Volume) isBackedUp(live *Copy) bool {
	if !live.isSpare() {
		return true
	}
	return slices.ContainsFunc(volumeRef{vol, live.Index}.protectedSet(), func(v volumeRef) bool {
		return v.vol.group != nil && v.vol.hasBackups() && sameSchedule(v.vol.latest().Backup, vol.latest().Backup)
	})
}

// standbys returns the copies that follow the volumes, by ID.
func (v volumeRef) standbys() (found []*Copy) {
	source := v.live().ID()
	for _, c := range v.vol.passive {
		if c.Source == source {
			found = append(found, c)
		}
	}
	slices.SortFunc(found, func(a, b *Copy) int { return cmp.Compare(a.ID(), b.ID()) })
	return found
}

// name returns the name by which users know the volumes.
func (v volumeRef) name() string { return cmp.Or(GroupVolumePath(v.vol.id), v.vol.id) }

// PassSet returns protection.Pass.Set for a standby copy. A copy joins its set after its first pass, which writes in
// place. It stays in the set while a move updates it.
func (cat *Catalog) PassSet(id string) (set []protection.Pass) {
	vol, own := cat.standbyByID(id)
	if own == nil || vol.sourceOf(own) == nil {
		return nil
	}
	for _, v := range vol.protectedWith(vol.sourceOf(own)) {
		if c, mayWrite := v.counterpartOf(own, vol.sourceOf(own)); mayWrite {
			set = append(set, protection.Pass{Source: v.live().Reservation(), Copy: c.Reservation(), Last: c.Time})
		}
	}
	if len(set) < 2 || !slices.ContainsFunc(set, func(p protection.Pass) bool { return p.Copy.Instance == id }) {
		return nil
	}
	return set
}

// counterpartOf returns the standby copy of v that shares the passes of own, or nil, and whether it may have one now.
// A copy of the same instant counts even if it is not Following, which a new leader decides only at its next poll.
// source is the live copy that own follows. One pass reads from one agent.
func (v volumeRef) counterpartOf(own, source *Copy) (counterpart *Copy, mayWrite bool) {
	live, m := v.live(), v.vol.activeMove(v.index)
	for _, c := range v.standbys() {
		if c.Agent != own.Agent || !c.Complete() {
			continue
		}
		if m != nil && m.UpdatesStandby() && m.Reads(c.ID()) {
			return c, true
		}
		isAligned := c.Time.Equal(own.Time) && v.vol.wantsStandby()
		if c.Following || (isAligned && !v.vol.siteOf(c, live, v.vol.standbyExclusion()).Excluded) {
			return c, live.Agent == source.Agent && v.vol.standbys.mayCopy(v.vol, live)
		}
	}
	return nil, false
}

// awaitsSet reports whether the next pass of a copy must wait, because it would leave the instant of its write set.
func (vol *Volume) awaitsSet(own, live *Copy) bool {
	if !own.Complete() || (vol.group == nil && len(vol.GroupMounts()) == 0) {
		return false
	}
	if vol.volumeIndex.jobsVersion == 0 { // a job may connect further volumes
		return true
	}
	return slices.ContainsFunc(vol.protectedWith(live), func(v volumeRef) bool {
		c, mayWrite := v.counterpartOf(own, live)
		return c != nil && !mayWrite && c.Time.Equal(own.Time)
	})
}

// commonStandbyAgent returns the agent to which the standby copy of an instance must go, or "". The first member of
// its write set that has a copy decides. That is a persistent volume if there is one, because it needs a reservation.
func (vol *Volume) commonStandbyAgent(live *Copy, exclusion func(agent string) string) string {
	if !vol.wantsStandby() {
		return ""
	}
	for _, v := range vol.protectedWith(live) {
		if v.live() == live {
			break
		}
		if !v.vol.wantsStandby() {
			continue
		}
		excluded := v.vol.standbyExclusion()
		best, _ := chooseStandbys(v.standbys(), func(c *Copy) Fit {
			return c.Fit(v.vol.latest(), v.vol.siteOf(c, v.live(), excluded))
		})
		if len(best) == 0 {
			continue
		}
		agent := best[0].Agent
		_, known := vol.agents.ByID[agent]
		if site := vol.siteOf(best[0], live, exclusion); !known || site.Excluded || site.Draining {
			break
		}
		return agent
	}
	return ""
}

// unmatchedVolume names a member of an instance's write set that has no copy of the same instant as c, or returns "".
func (vol *Volume) unmatchedVolume(live *Copy, c *Copy) string {
	for _, v := range vol.protectedWith(live) {
		if !slices.ContainsFunc(v.standbys(), func(o *Copy) bool { return o.Time.Equal(c.Time) }) {
			return v.name()
		}
	}
	return ""
}

// BackupSet returns the scheduled backups of an instance's write set, or nil if it has fewer than two. It omits those
// on another schedule, whose retention would otherwise cover a shorter time.
func (cat *Catalog) BackupSet(service string, index int) []BackupStatus {
	set := slices.DeleteFunc(cat.backupsWith(service, index), func(b BackupStatus) bool {
		return !sameSchedule(&b.Backup, cat.volumes[service].latest().Backup)
	})
	if len(set) < 2 {
		return nil
	}
	return set
}

func sameSchedule(a, b *definition.Backup) bool {
	return a.Schedule == b.Schedule && a.TimeZone == b.TimeZone
}

func (cat *Catalog) backupsWith(service string, index int) (set []BackupStatus) {
	vol := cat.volumes[service]
	if vol == nil || !vol.hasBackups() || vol.liveAt(index) == nil {
		return nil
	}
	for _, v := range vol.protectedWith(vol.liveAt(index)) {
		if status, scheduled := cat.backups.status(v.vol, v.live()); scheduled {
			set = append(set, status)
		}
	}
	return set
}

// RestoredWith returns the other members of an instance's write set that are being restored, or are lost. Persistent
// volumes may have different schedules, so those do not have to match.
func (cat *Catalog) RestoredWith(service string, index int) []BackupStatus {
	set := cat.BackupSet(service, index)
	if IsGroupVolume(service) {
		set = cat.backupsWith(service, index)
	}
	for _, b := range cat.restoredTogether(service, index) {
		if !slices.ContainsFunc(set, func(o BackupStatus) bool { return o.Service == b.Service && o.Index == b.Index }) {
			set = append(set, b)
		}
	}
	return slices.DeleteFunc(set, func(b BackupStatus) bool {
		vol := cat.volumes[b.Service]
		m := vol.activeMove(b.Index)
		return (b.Service == service && b.Index == index) ||
			(!vol.liveAt(b.Index).IsLost() && (m == nil || m.Kind != Restore))
	})
}

// restoredTogether returns the volumes on an instance's backup schedule whose restores were started with its own. They
// include those on other nodes, which are in other write sets.
func (cat *Catalog) restoredTogether(service string, index int) (set []BackupStatus) {
	own := cat.volumes[service]
	if own == nil || !own.hasBackups() || own.activeMove(index) == nil {
		return nil
	}
	for _, m := range cat.together(own.activeMove(index)) {
		vol := cat.volumes[m.Service]
		live := vol.liveAt(m.Index)
		if m.Kind == Restore && live != nil && vol.hasBackups() &&
			sameSchedule(vol.latest().Backup, own.latest().Backup) {
			set = append(set, BackupStatus{VolumeSet: volumeSetOf(live), Backup: *vol.latest().Backup})
		}
	}
	return set
}
