package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/node/frameworks/services/recovery"
	"muster/offers/extension/generation"
)

// This file reports what adoptcopies.go cannot decide, and applies a user's choice.

// describeCopyConflicts returns the differences of the tracked volumes.
func (s *Scheduler) describeCopyConflicts() (out []Difference) {
	waiting := false
	for _, id := range slices.Sorted(maps.Keys(s.volumeIndex.tracked)) {
		sv := s.services[id]
		s.refreshAgents()
		var own []Difference
		for _, live := range sv.sortedInstances() {
			waiting = waiting || !s.recoverer.isAccepted(live)
			undecided := sv.undecidedCopies(live.Index)
			for _, c := range undecided {
				own = append(own, s.describeUndecidedCopy(sv, live, c))
			}
			if len(undecided) == 0 && s.recoverer.wasLeft(sv, live) {
				own = append(own, s.describeLeftCopy(sv, live))
			} else if c := sv.fallbackFor(live); c != nil && len(undecided) == 0 && s.recoverer.current != nil {
				own = append(own, s.describeFallbackCopy(sv, live, c))
			}
		}
		for _, a := range sv.occupiedCopies() {
			d := NewDifference(Conflict, a.Copy.Instance, "tasks on %s still use the retained copy %s of %s",
				a.Copy.Host, CopyID(a.Copy.Instance), s.PlainNames(id))
			d.Remedy = "resolve any other differences of these tasks, and wait until muster has stopped them; " +
				"the copy keeps their writes"
			own = append(own, d)
		}
		out = append(out, ownedBy(s.PlainNames(id), own...)...)
	}
	if waiting && !s.recoverer.current.Incomplete() {
		out = append(out, s.describeUnlistedAgents()...)
	}
	return out
}

func (s *Scheduler) describeUnlistedAgents() (out []Difference) {
	for _, agent := range s.recoverer.unlistedAgents() {
		d := NewDifference(AwaitedNode, agent, "%s has not listed its group volumes, and may have newer data; "+
			"stopped users of such volumes wait for it", s.agentTable.byID[agent].Host)
		d.Remedy = "start the node, or discard this if it is lost"
		d.Discard = "continue without the node"
		d.discard = func(time.Time) { setKey(&s.volumeIndex.skipped, agent, true) }
		out = append(out, d)
	}
	return out
}

func (s *Scheduler) describeUndecidedCopy(sv *Service, live *Instance, c *protection.Standby) Difference {
	id := c.Copy.ID()
	d := NewDifference(Conflict, id, "the copy %s on %s (generation %d) may have the current data of %s, "+
		"in place of the copy %s on %s (generation %d)", CopyID(id), c.Copy.Host, c.Copy.Generation, s.PlainNames(sv.id),
		CopyID(live.ID()), live.Host, sv.evidenceFor(live).Generation)
	if s.recoverer.isStillInUse(sv, c.Copy) {
		d.What += "; its tasks are still running"
	}
	d.Remedy = fmt.Sprintf("to read it, run `muster volume backup %s FILE`; if it has the data that you want, run %s",
		CopyID(id), attachCommand(id, live.Index))

	d.Confirm = fmt.Sprintf("run all users of the volume on this copy, and retain the one on %s", live.Host)
	d.confirm = func(now time.Time) error {
		_, err := s.chooseUndecidedCopy(now, sv, c)
		return err
	}
	d.Discard = "stop its tasks, and keep it as a retained copy"
	d.discard = func(time.Time) {
		for _, one := range append(sv.undecidedBeside(c), c) {
			s.standbys.dismissCopy(s.services[one.Copy.Service], one)
		}
	}
	if len(sv.undecidedBeside(c)) > 0 {
		const likewise = "; likewise for the shared volumes that they use with it"
		d.Confirm += likewise
		d.Discard += likewise
	}
	return d
}

func (s *Scheduler) describeLeftCopy(sv *Service, live *Instance) Difference {
	d := NewDifference(Conflict, live.ID(), "the copy %s on %s belonged to %s, which has switched volumes since",
		CopyID(live.ID()), live.Host, s.PlainNames(sv.id))
	d.Remedy = "start the node that has the newer data, or attach that data with `muster volume recover`"
	d.Confirm = "use this copy, although it may be outdated"
	d.confirm = func(time.Time) error {
		s.keepLiveCopy(sv, live)
		return nil
	}
	return d
}

// fallbackFor returns the newest retained copy, if the node of the live copy lacks it or cannot adopt it. A user has
// then dismissed all used copies, or a move has not installed its target. Used copies come before complete ones.
func (sv *Service) fallbackFor(live *Instance) (newest *protection.Standby) {
	if !sv.keepsFailing(live) || (!live.Provisional && !sv.volume.arrangements[live.ID()].missing) {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(sv.copies.byID)) {
		c := sv.copies.byID[id]
		hasData := c.Copy.Generation > 0 || !c.Undated
		if !c.Found || c.Copy.Index != live.Index || !hasData {
			continue
		}
		if newest == nil || cmp.Or(cmp.Compare(c.Copy.Generation, newest.Copy.Generation), c.Time.Compare(newest.Time)) > 0 {
			newest = c
		}
	}
	return newest
}

func (s *Scheduler) describeFallbackCopy(sv *Service, live *Instance, c *protection.Standby) Difference {
	id := c.Copy.ID()
	d := NewDifference(Conflict, live.ID(), "%s is unavailable on %s: %s; its newest retained copy is %s on %s",
		s.PlainNames(sv.id), live.Host, sv.volume.arrangements[live.ID()].problem, CopyID(id), c.Copy.Host)
	d.Remedy = "choose a copy from `muster volume list`, as in " + attachCommand(id, live.Index)
	if c.Copy.Generation == 0 {
		return d // only that command checks the copy against its last pass
	}

	d.Confirm = "run all users of the volume on that copy"
	d.confirm = func(now time.Time) error {
		_, err := s.chooseUndecidedCopy(now, sv, c)
		return err
	}
	return d
}

// keepLiveCopy records that a user wants a live copy that its users have left.
func (s *Scheduler) keepLiveCopy(sv *Service, live *Instance) {
	s.standbys.retain(sv.copies.bySource()[live.ID()]...) // they may be newer
	live.Generation = generation.Resumed(sv.evidenceFor(live).Generation)
	if _, listed := sv.volume.listed[live.ID()]; listed {
		live.Provisional = false // the node may have shelved it, and can then install it but not adopt it
	}
	s.recoverer.acceptCopy(live)
	s.storeInstance(live)
	s.changed[sv.id] = true
}

// chooseUndecidedCopy applies a user's choice of a copy.
func (s *Scheduler) chooseUndecidedCopy(now time.Time, sv *Service, c *protection.Standby) (*protection.Move, error) {
	s.refreshAgents()
	c.Copy.Agent = s.currentAgent(c.Copy)
	if _, known := s.agentTable.byID[c.Copy.Agent]; !known {
		return nil, invalid("/", "the copy %s is on %s, which has left the cluster", CopyID(c.Copy.ID()), c.Copy.Host)
	}
	if m := sv.activeMove(c.Copy.Index); m != nil {
		return nil, inProgress(m)
	}

	for _, other := range sv.undecidedBeside(c) {
		s.switchToChosenCopy(now, other)
	}
	return s.switchToChosenCopy(now, c), nil
}

// undecidedBeside returns the undecided copies of a volume's companions that are installed on the node of c. Companions
// must be on one node, so a decision about c applies to them too.
func (sv *Service) undecidedBeside(c *protection.Standby) (found []*protection.Standby) {
	if !sv.evidenceFor(c.Copy).Installed {
		return nil
	}
	for _, v := range sv.companions(c.Copy.Index) {
		all := v.sv.undecidedCopies(v.index)
		at := slices.IndexFunc(all, func(other *protection.Standby) bool {
			return other.Copy.Agent == c.Copy.Agent && v.sv.evidenceFor(other.Copy).Installed
		})
		if at >= 0 && v.sv.activeMove(v.index) == nil {
			found = append(found, all[at])
		}
	}
	return found
}

// switchToChosenCopy dismisses the other candidates. It exceeds their generations, so a later recovery agrees.
func (s *Scheduler) switchToChosenCopy(now time.Time, c *protection.Standby) *protection.Move {
	sv := s.services[c.Copy.Service]
	for _, other := range sv.undecidedCopies(c.Copy.Index) {
		c.Copy.Generation = max(c.Copy.Generation, other.Copy.Generation)
		s.standbys.dismissCopy(sv, other)
	}
	return s.mover.switchToFoundCopy(now, sv, sv.residentAt(c.Copy.Index), c)
}

// checkNoConflict keeps a recovery from choosing an older copy while tasks have used one that the records lack.
func (rec *recoverer) checkNoConflict(sv *Service, index int) error {
	if rec.current == nil {
		return nil
	}
	var used []*Instance
	for _, c := range sv.undecidedCopies(index) {
		used = append(used, c.Copy)
	}
	for _, f := range rec.current.SightingsOf(sv.id, recovery.Undecided) {
		if f.Resident() && !f.Unused && rec.instance(f.ID()) == nil && (f.Index == index || f.Index == instance.NoIndex) {
			used = append(used, f.Instance)
		}
	}
	if len(used) == 0 {
		return nil
	}

	newest := slices.MaxFunc(used, func(a, b *Instance) int { return cmp.Compare(a.Generation, b.Generation) })
	return invalid("/service", "the copy %s on %s may have the current data of %s: to use it, run %s; otherwise resolve "+
		"its conflict in `muster cluster recovery`", CopyID(newest.ID()), newest.Host, sv.id, attachCommand(newest.ID(), index))
}

// occupiedCopies returns the requests to shelve a copy that fail because tasks still use it.
func (sv *Service) occupiedCopies() (found []*arrangement) {
	for _, a := range sv.volume.arrangements {
		if a.Action == protection.Shelve && a.inUse {
			found = append(found, a)
		}
	}
	slices.SortFunc(found, func(a, b *arrangement) int { return cmp.Compare(a.Copy.Instance, b.Copy.Instance) })
	return found
}

// undecidedTasks returns the running tasks of a volume's users on an agent that the recovery has not adopted.
func (rec *recoverer) undecidedTasks(sv *Service, agent string) (tasks []string) {
	for _, u := range sv.users() {
		if rec.current == nil || u.service == nil {
			continue
		}
		for _, f := range rec.current.SightingsOf(u.service.id, recovery.Undecided) {
			if f.Agent == agent && !f.Dormant {
				tasks = append(tasks, f.LiveTasks()...)
			}
		}
	}
	return tasks
}

// isStillInUse reports whether a copy was listed as in use, and its node still runs a user of the volume.
func (rec *recoverer) isStillInUse(sv *Service, c *Instance) bool {
	return sv.volume.listed[c.ID()].InUse && (sv.hasUsersOn(c.Agent) || len(rec.undecidedTasks(sv, c.Agent)) > 0)
}

// vacateCopy stops the tasks on a retained copy. A conflict about their own persistent volumes stays open.
func (s *Scheduler) vacateCopy(now time.Time, sv *Service, agent string) {
	s.mover.stopUsers(now, sv, agent)
	for _, task := range s.recoverer.undecidedTasks(sv, agent) {
		s.driver.Kill(task, agent)
	}
}
