package storage

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/storage/protection"
)

// Passes returns the next pass of each standby copy that follows its source, in no particular order.
func (cat *Catalog) Passes() (all []protection.Pass) {
	for id := range cat.standbys.watched {
		if vol := cat.volumes[id]; vol != nil {
			for copyID, c := range vol.passive {
				if p, err := cat.nextPass(copyID); err == nil {
					all = append(all, p)
				} else if c.Following {
					cat.standbys.withheld = true
				}
			}
		}
	}
	return all
}

// PassOf returns the next pass of a copy, or ErrObsolete if it must not be written to.
func (cat *Catalog) PassOf(id string) (protection.Pass, error) {
	p, err := cat.nextPass(id)
	if vol, c := cat.standbyByID(id); err == nil && !c.Complete() {
		p.Seeds = protection.ChooseSeeds(vol.relatedCopies(c.Index), p.Copy)
	} else if err == nil {
		p.Set = cat.PassSet(id)
	}
	return p, err
}

func (cat *Catalog) nextPass(id string) (protection.Pass, error) {
	vol, c := cat.standbyByID(id)
	if c == nil || !c.Following || !vol.wantsStandby() {
		return protection.Pass{}, ErrObsolete
	}
	live := vol.sourceOf(c)
	if live == nil || !cat.standbys.mayCopy(vol, live) || vol.awaitsSet(c, live) {
		return protection.Pass{}, ErrObsolete
	}
	return protection.Pass{
		Source: live.Reservation(), Copy: c.Reservation(), Last: c.Time, Interval: vol.latest().Standby.Interval(),
	}, nil
}

// sourceOf returns the live copy that a copy follows, or nil if that has lost its index.
func (vol *Volume) sourceOf(c *Copy) *Copy {
	if live := vol.liveAt(c.Index); live != nil && live.ID() == c.Source {
		return live
	}
	return nil
}

// FinishPass records the result of a pass.
func (cat *Catalog) FinishPass(now time.Time, r protection.PassReport) {
	switch vol, c := cat.standbyByID(r.Copy); {
	case c == nil:
	case r.NotCreated && !c.Complete() && !vol.isInTransfer(c):
		vol.observe(c, neverCreated)
		cat.scheduler.Tick(now)
	case r.Missing && !vol.isInTransfer(c):
		vol.observe(c, vanished) // if the volumes reappear, they are orphans
	case r.Diverged && (cat.recovery != nil || !vol.hasDivergedCopy(c.Index)):
		vol.observe(c, diverged)
	case r.Error != "":
		c.Error = r.Error
		c.Condition.Reported = time.Time{} // the pass may have found damage
	case r.Deferred:
		c.Spacing = r.Spacing
	default:
		c.Time = r.Time
		c.Ended = now
		c.Lineage = r.Lineage
		c.Error = ""
		c.Frozen, c.Spacing = r.Frozen, r.Spacing
		c.Condition = protection.Condition{Reported: now, Verified: r.Verified}
		if r.Repaired {
			c.Repaired = now
		}
		cat.storeCopy(c)
		vol.observe(c, copied)
		if c.Following {
			cat.backdateCopies(now, vol, c)
		}
	}
}

// hasDivergedCopy limits the retained copies that a worker can cause by claiming new lineages.
func (vol *Volume) hasDivergedCopy(index int) bool {
	return slices.ContainsFunc(vol.followersOf(""), func(c *Copy) bool { return c.Index == index })
}

// backdateCopies keeps an index's other copies older than the latest pass after the clock was set back.
func (cat *Catalog) backdateCopies(now time.Time, vol *Volume, latest *Copy) {
	before := latest.Time.Add(-time.Millisecond)
	for _, c := range vol.passive {
		if c != latest && c.Source == latest.Source && (c.Time.After(now) || c.Ended.After(now)) {
			c.Time, c.Ended = before, before
			cat.storeCopy(c)
		}
	}
	for _, m := range vol.moves {
		if m.Index == latest.Index && !m.Active() && m.Stopped.After(now) {
			m.Stopped, m.Finished = before, before.Add(m.Finished.Sub(m.Stopped))
			cat.mover.store(m)
		}
	}
}

// StandbysOf returns an index's complete standby copies on the cluster's nodes, including those of its earlier volumes.
func (cat *Catalog) StandbysOf(service string, index int) (all []placement.Reservation) {
	copies := cmp.Or(cat.volumes[service], &Volume{}).passive
	cat.agents.Refresh()
	for _, id := range slices.Sorted(maps.Keys(copies)) {
		c := copies[id]
		if _, known := cat.agents.ByID[c.Agent]; known && c.Index == index && c.Complete() {
			all = append(all, c.Reservation())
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
func (cat *Catalog) Standbys() (all []StandbyStatus) {
	for _, id := range slices.Sorted(maps.Keys(cat.standbys.watched)) {
		vol := cat.volumes[id]
		if vol == nil || !vol.wantsStandby() {
			continue
		}
		bySource, down := vol.bySource(), cat.downMatcher()
		isRecoverable := func(other *Volume, live *Copy) bool {
			_, found := other.newestCopy(live)
			return found && down(live) && other.wantsStandby() && !live.isSpare() && !live.IsLost()
		}
		for _, live := range vol.liveCopies() {
			if down(live) && vol.defersToCompanion(live.Index, isRecoverable) {
				continue
			}
			if !live.isSpare() && live.holdsData() {
				all = append(all, cat.standbys.status(vol, live, bySource[live.ID()], down(live)))
			}
		}
	}
	return all
}

// StandbyObstacle returns why an instance's standby copy is not being updated, and whether it should have one.
func (cat *Catalog) StandbyObstacle(v VolumeSet) (why string, wanted bool) {
	vol := cat.volumes[v.Service]
	if !vol.wantsStandby() {
		return "", false
	}
	if m := vol.activeMove(v.Index); m != nil && m.UpdatesStandby() {
		return "a move is using it", true
	}
	return cat.standbys.status(vol, v.record, vol.followersOf(v.Instance), false).Obstacle, true
}

func (sb *standbys) status(vol *Volume, live *Copy, copies []*Copy, down bool) StandbyStatus {
	st := StandbyStatus{
		Service: vol.id, Instance: live.ID(), Index: live.Index, Interval: vol.latest().Standby.Interval(),
		SourceDown: down,
	}
	if vol.latest().IsGlobal() {
		st.GlobalHost = live.Host
	}
	if slices.Contains(vol.standby.lacking, live) {
		st.Obstacle = vol.whyNoStandby()
	}
	for _, c := range copies {
		if !c.Time.Before(st.Time) && c.Agent != live.Agent {
			st.Host, st.Time = c.Host, c.Time
			st.SpacedInterval = c.Spacing.Interval
			st.Frozen = c.Spacing.Frozen
			st.CannotClone = c.Spacing.CannotClone
		}
		st.Obstacle = cmp.Or(c.Error, st.Obstacle)
	}
	if down {
		st.Obstacle = live.Host + " does not respond"
	} else {
		st.Obstacle = cmp.Or(vol.doubtAbout(live.Index), st.Obstacle)
	}
	return st
}
