package services

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// The volumes on a node that are connected by common writers are a write set. A database cannot start on a log and data
// files of different instants, so a write set is copied, backed up and recovered as one.

// writtenWith returns the write set of an instance's volumes, sorted, or nil if it has no other member.
func (sv *Service) writtenWith(i *Instance) []volumeRef {
	if sv.volume == nil && len(sv.groupMounts()) == 0 || sv.residentAt(i.Index) != i {
		return nil
	}
	set := []volumeRef{{sv, i.Index}}
	add := func(others ...*Service) {
		for _, other := range others {
			for _, o := range other.placed.onAgent[i.Agent] {
				v := volumeRef{other, o.Index}
				if other.App != nil && v.instance() == o && !o.Spare && !slices.Contains(set, v) {
					set = append(set, v)
				}
			}
		}
	}
	for n := 0; n < len(set); n++ {
		for _, u := range sv.writersAt(set[n].sv.id, set[n].instance()) {
			add(sv.trackedAmong(u.group, u.writtenMounts())...)
			if u.service != nil && set[n].sv.volume != nil {
				add(u.service)
			}
		}
	}
	if len(set) == 1 {
		return nil
	}
	slices.SortFunc(set, compareRefs)
	return set
}

// protectedWith returns the members of a write set that have data, and standby copies or backups. It returns nil if
// there are fewer than two.
func (sv *Service) protectedWith(i *Instance) []volumeRef {
	set := slices.DeleteFunc(sv.writtenWith(i), func(v volumeRef) bool {
		return v.instance().VolumePhase() == instance.Provisional || !v.sv.wantsStandby() && !v.sv.hasBackups()
	})
	if len(set) < 2 || !slices.Contains(set, volumeRef{sv, i.Index}) {
		return nil
	}
	return set
}

// standbys returns the copies that follow the volumes, by ID.
func (v volumeRef) standbys() (found []*protection.Standby) {
	source := v.instance().ID()
	for _, c := range v.sv.copies.byID {
		if c.Source == source {
			found = append(found, c)
		}
	}
	slices.SortFunc(found, func(a, b *protection.Standby) int { return cmp.Compare(a.Copy.ID(), b.Copy.ID()) })
	return found
}

// name returns the name by which users know the volumes.
func (v volumeRef) name() string { return cmp.Or(GroupVolumePath(v.sv.id), v.sv.id) }

// PassSet returns protection.Pass.Set for a standby copy. A copy joins its set after its first pass, which writes in
// place. It stays in the set while a move updates it.
func (s *Scheduler) PassSet(id string) (set []protection.Pass) {
	sv, own := s.standbyByID(id)
	if own == nil || sv.sourceOf(own) == nil {
		return nil
	}
	for _, v := range sv.protectedWith(sv.sourceOf(own)) {
		i, m := v.instance(), v.sv.activeMove(v.index)
		for _, c := range v.standbys() {
			borrowed := m != nil && m.UpdatesStandby() && m.From.ID() == c.Copy.ID()
			if c.Copy.Agent == own.Copy.Agent && c.Complete() && (borrowed || c.Following && s.standbys.mayCopy(v.sv, i)) {
				set = append(set, protection.Pass{Source: i.Reservation(), Copy: c.Copy.Reservation(), Last: c.Time})
				break
			}
		}
	}
	if len(set) < 2 || !slices.ContainsFunc(set, func(p protection.Pass) bool { return p.Copy.Instance == id }) {
		return nil
	}
	return set
}

// commonStandbyAgent returns the agent to which the standby copy of an instance must go, or "". The first member of
// its write set that has a copy decides. That is a persistent volume if there is one, because it needs a reservation.
func (sv *Service) commonStandbyAgent(i *Instance, exclusion func(agent string) string) string {
	if !sv.wantsStandby() {
		return ""
	}
	for _, v := range sv.protectedWith(i) {
		if v.instance() == i {
			break
		}
		if !v.sv.wantsStandby() {
			continue
		}
		excluded := v.sv.standbyExclusion()
		best, _ := protection.ChooseStandbys(v.standbys(), func(c *protection.Standby) protection.Fit {
			return c.Fit(v.sv.App, v.sv.siteOf(c.Copy, v.instance(), excluded))
		})
		if len(best) == 0 {
			continue
		}
		agent := best[0].Copy.Agent
		_, known := sv.agentTable.byID[agent]
		if site := sv.siteOf(best[0].Copy, i, exclusion); !known || site.Excluded || site.Draining {
			break
		}
		return agent
	}
	return ""
}

// unmatchedVolume names a member of an instance's write set that has no copy of the same instant as c, or returns "".
func (sv *Service) unmatchedVolume(i *Instance, c *protection.Standby) string {
	for _, v := range sv.protectedWith(i) {
		if !slices.ContainsFunc(v.standbys(), func(o *protection.Standby) bool { return o.Time.Equal(c.Time) }) {
			return v.name()
		}
	}
	return ""
}

// checkOneInstant returns an error if the newest data of a write set is from different instants. Retained copies are
// from a time at which the writers had stopped, and the worker chooses among backups.
func (bs *backupSchedule) checkOneInstant(sv *Service, i *Instance, policy protection.DamagePolicy) error {
	set := sv.protectedWith(i)
	if set == nil {
		return nil
	}
	describe := func(r MoveRequest) string {
		if r.Kind == protection.Restore {
			return "a backup"
		}
		return "the copy " + CopyID(r.from.Instance) + " from " + r.from.AsOf.UTC().Format(time.RFC3339)
	}
	own, possible := bs.newestData(sv, i, policy)
	for _, v := range set {
		other, found := bs.newestData(v.sv, v.instance(), policy)
		if !possible || !found || v.sv.activeMove(v.index) != nil || own.from.AsOf.Equal(other.from.AsOf) ||
			own.from.State == Retained && other.from.State == Retained {
			continue
		}
		return invalid("/service", "%s and %s have the same writer, but their newest data is from different instants: %s, "+
			"and %s. Wait for %s, or restore backups with `muster volume restore`. To use a copy anyway, run "+
			"`muster volume recover COPY --single-volume`",
			volumeRef{sv, i.Index}.name(), v.name(), describe(own), describe(other), i.Host)
	}
	return nil
}

// BackupSet returns the scheduled backups of an instance's write set, or nil if it has fewer than two. It omits those
// on another schedule, whose retention would otherwise cover a shorter time.
func (s *Scheduler) BackupSet(service string, index int) []BackupStatus {
	set := slices.DeleteFunc(s.backupsWith(service, index), func(b BackupStatus) bool {
		return !sameSchedule(&b.Backup, s.services[service].App.Backup)
	})
	if len(set) < 2 {
		return nil
	}
	return set
}

func sameSchedule(a, b *definition.Backup) bool {
	return a.Schedule == b.Schedule && a.TimeZone == b.TimeZone
}

func (s *Scheduler) backupsWith(service string, index int) (set []BackupStatus) {
	sv := s.services[service]
	if sv == nil || !sv.hasBackups() || sv.residentAt(index) == nil {
		return nil
	}
	for _, v := range sv.protectedWith(sv.residentAt(index)) {
		if status, scheduled := s.backups.status(v.sv, v.instance()); scheduled {
			set = append(set, status)
		}
	}
	return set
}

// RestoredWith returns the other members of an instance's write set that are being restored, or are lost. Persistent
// volumes may have different schedules, so those do not have to match.
func (s *Scheduler) RestoredWith(service string, index int) []BackupStatus {
	set := s.BackupSet(service, index)
	if isGroupVolume(service) {
		set = s.backupsWith(service, index)
	}
	for _, b := range s.restoredTogether(service, index) {
		if !slices.ContainsFunc(set, func(o BackupStatus) bool { return o.Service == b.Service && o.Index == b.Index }) {
			set = append(set, b)
		}
	}
	return slices.DeleteFunc(set, func(b BackupStatus) bool {
		sv := s.services[b.Service]
		m := sv.activeMove(b.Index)
		return b.Service == service && b.Index == index ||
			!sv.residentAt(b.Index).Lost && (m == nil || m.Kind != protection.Restore)
	})
}

// restoredTogether returns the volumes on an instance's backup schedule whose restores were started with its own. They
// include those of stopped services, which are in no write set.
func (s *Scheduler) restoredTogether(service string, index int) (set []BackupStatus) {
	own := s.services[service]
	if own == nil || !own.hasBackups() || own.activeMove(index) == nil {
		return nil
	}
	for _, m := range s.together(own.activeMove(index)) {
		sv := s.services[m.Service]
		i := sv.residentAt(m.Index)
		if m.Kind == protection.Restore && i != nil && sv.hasBackups() && sameSchedule(sv.App.Backup, own.App.Backup) {
			set = append(set, BackupStatus{VolumeSet: volumeSetOf(i), Backup: *sv.App.Backup})
		}
	}
	return set
}
