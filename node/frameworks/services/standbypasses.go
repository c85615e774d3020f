package services

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
)

// Passes returns the next pass of each standby copy that follows its source, in no particular order.
func (s *Scheduler) Passes() (all []protection.Pass) {
	for id := range s.standbys.watched {
		if sv := s.services[id]; sv != nil {
			for copyID := range sv.copies.byID {
				if p, err := s.nextPass(copyID); err == nil {
					all = append(all, p)
				}
			}
		}
	}
	return all
}

// PassOf returns the next pass of a copy, or ErrObsolete if it must not be written to.
func (s *Scheduler) PassOf(id string) (protection.Pass, error) {
	p, err := s.nextPass(id)
	if sv, c := s.standbyByID(id); err == nil && !c.Complete() {
		p.Seeds = protection.ChooseSeeds(sv.relatedCopies(c.Copy.Index), p.Copy)
	} else if err == nil {
		p.Set = s.PassSet(id)
	}
	return p, err
}

func (s *Scheduler) nextPass(id string) (protection.Pass, error) {
	sv, c := s.standbyByID(id)
	if c == nil || !c.Following || !sv.wantsStandby() {
		return protection.Pass{}, ErrObsolete
	}
	i := sv.sourceOf(c)
	if i == nil || !s.standbys.mayCopy(sv, i) {
		return protection.Pass{}, ErrObsolete
	}
	return protection.Pass{
		Source: i.Reservation(), Copy: c.Copy.Reservation(), Last: c.Time, Interval: sv.App.Standby.Interval(),
	}, nil
}

// sourceOf returns the instance that a copy follows, or nil if no instance has those volumes any more.
func (sv *Service) sourceOf(c *protection.Standby) *Instance {
	if i := sv.residentAt(c.Copy.Index); i != nil && i.ID() == c.Source {
		return i
	}
	return nil
}

// FinishPass records the result of a pass.
func (s *Scheduler) FinishPass(now time.Time, r protection.PassReport) {
	switch sv, c := s.standbyByID(r.Copy); {
	case c == nil:
	case r.NotCreated && !c.Complete() && s.mover.checkUnread(r.Copy) == nil:
		s.standbys.remove(sv, c)
		s.Tick(now)
	case r.Missing && s.mover.checkUnread(r.Copy) == nil:
		s.standbys.forget(sv, c) // if the volumes reappear, they are orphans
	case r.Diverged && (s.recoverer.current != nil || !sv.hasDivergedCopy(c.Copy.Index)):
		s.standbys.retain(c)
	case r.Error != "":
		c.Error = r.Error
		c.Condition.Reported = time.Time{} // the pass may have found damage
	case r.Deferred:
		c.Spacing = r.Spacing
	default:
		c.Time, c.Ended, c.Lineage, c.Error = r.Time, now, r.Lineage, ""
		c.Frozen, c.Spacing = r.Frozen, r.Spacing
		c.Condition = protection.Condition{Reported: now, Verified: r.Verified}
		if r.Repaired {
			c.Repaired = now
		}
		s.standbys.store(c)
		if c.Following {
			s.backdateCopies(now, sv, c)
		}
	}
}

// hasDivergedCopy limits the retained copies that a worker can cause by claiming new lineages.
func (sv *Service) hasDivergedCopy(index int) bool {
	return slices.ContainsFunc(sv.copies.bySource()[""], func(c *protection.Standby) bool { return c.Copy.Index == index })
}

// backdateCopies keeps an index's other copies older than the latest pass after the clock was set back.
func (s *Scheduler) backdateCopies(now time.Time, sv *Service, latest *protection.Standby) {
	before := latest.Time.Add(-time.Millisecond)
	for _, c := range sv.copies.byID {
		if c != latest && c.Source == latest.Source && (c.Time.After(now) || c.Ended.After(now)) {
			c.Time, c.Ended = before, before
			s.standbys.store(c)
		}
	}
	for _, m := range sv.moves {
		if m.Index == latest.Copy.Index && !m.Active() && m.Stopped.After(now) {
			m.Stopped, m.Finished = before, before.Add(m.Finished.Sub(m.Stopped))
			s.mover.store(m)
		}
	}
}

// StandbysOf returns an index's complete standby copies on the cluster's nodes, including those of its earlier volumes.
func (s *Scheduler) StandbysOf(service string, index int) (all []placement.Reservation) {
	copies := cmp.Or(s.services[service], &Service{}).copies.byID
	s.refreshAgents()
	for _, id := range slices.Sorted(maps.Keys(copies)) {
		c := copies[id]
		if _, known := s.agentTable.byID[c.Copy.Agent]; known && c.Copy.Index == index && c.Complete() {
			all = append(all, c.Copy.Reservation())
		}
	}
	return all
}

// StandbyStatus tells how current the standby copy of an instance is.
type StandbyStatus struct {
	Service, Instance string
	Index             int
	Host              string    // of the newest copy; "" if there is none
	Time              time.Time // of its last complete pass, if any
	Interval          time.Duration
	Obstacle          string // why it is not being updated, or ""
	SourceDown        bool
	GlobalHost        string // the instance's node, if the service is global

	// See protection.Spacing.
	SpacedInterval, Frozen time.Duration
	CannotClone            bool
}

// Standbys returns the status of each instance that should have a standby copy, by service and index.
func (s *Scheduler) Standbys() (all []StandbyStatus) {
	for _, id := range slices.Sorted(maps.Keys(s.standbys.watched)) {
		sv := s.services[id]
		if sv == nil || !sv.wantsStandby() {
			continue
		}
		bySource, down := sv.copies.bySource(), s.downMatcher()
		isRecoverable := func(other *Service, i *Instance) bool {
			_, found := other.newestCopy(i)
			return found && down(i) && other.wantsStandby() && !i.Spare && !i.Lost
		}
		for _, i := range sv.sortedInstances() {
			if down(i) && sv.defersToCompanion(i.Index, isRecoverable) {
				continue
			}
			if i.Resident() && !i.Spare && i.VolumePhase() == instance.Confirmed {
				all = append(all, s.standbys.status(sv, i, bySource[i.ID()], down(i)))
			}
		}
	}
	return all
}

// StandbyObstacle returns why an instance's standby copy is not being updated, and whether it should have one.
func (s *Scheduler) StandbyObstacle(v VolumeSet) (why string, wanted bool) {
	sv := s.services[v.Service]
	if !sv.wantsStandby() {
		return "", false
	}
	if m := sv.activeMove(v.Index); m != nil && m.UpdatesStandby() {
		return "a move is using it", true
	}
	return s.standbys.status(sv, v.record, sv.copies.bySource()[v.Instance], false).Obstacle, true
}

func (sb *standbys) status(sv *Service, i *Instance, copies []*protection.Standby, down bool) StandbyStatus {
	st := StandbyStatus{
		Service: sv.id, Instance: i.ID(), Index: i.Index, Interval: sv.App.Standby.Interval(), SourceDown: down,
	}
	if sv.App.IsGlobal() {
		st.GlobalHost = i.Host
	}
	if slices.Contains(sv.copies.lacking, i) {
		st.Obstacle = sv.whyNoStandby()
	}
	for _, c := range copies {
		if !c.Time.Before(st.Time) && c.Copy.Agent != i.Agent {
			st.Host, st.Time = c.Copy.Host, c.Time
			st.SpacedInterval, st.Frozen, st.CannotClone = c.Spacing.Interval, c.Spacing.Frozen, c.Spacing.CannotClone
		}
		st.Obstacle = cmp.Or(c.Error, st.Obstacle)
	}
	if down {
		st.Obstacle = i.Host + " does not respond"
	} else {
		st.Obstacle = cmp.Or(sb.recoverer.recoveryHold(sv, i.Index), st.Obstacle)
	}
	return st
}
