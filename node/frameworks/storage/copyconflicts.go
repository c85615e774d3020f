package storage

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/instance"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/generation"
)

// This file reports what the judge cannot decide about directories, and applies a user's choice.

// DirectoryConflicts returns the differences of the tracked volumes.
func (cat *Catalog) DirectoryConflicts() (out []recovery.Difference) {
	waiting := false
	for _, id := range slices.Sorted(maps.Keys(cat.volumeIndex.tracked)) {
		vol := cat.volumes[id]
		cat.agents.Refresh()
		isSearching := vol.group.search.running() || cat.backups.describeSearch(vol) != ""
		waiting = waiting || isSearching || (vol.hasWriter() && vol.mayBeUnrecorded())
		var own []recovery.Difference
		for _, live := range vol.liveCopies() {
			waiting = waiting || live.trust != confirmed
			undecided := vol.undecidedCopies(live.Index)
			for _, c := range undecided {
				own = append(own, cat.describeUndecidedCopy(vol, live, c))
			}
			if len(undecided) == 0 && vol.wasLeft(live) {
				own = append(own, cat.describeLeftCopy(vol, live))
			} else if c := vol.fallbackFor(live); c != nil && len(undecided) == 0 && cat.recovery != nil {
				own = append(own, cat.describeFallbackCopy(vol, live, c))
			}
		}
		for _, a := range vol.occupiedCopies() {
			d := recovery.NewDifference(recovery.Conflict, a.Copy.Instance,
				"tasks on %s still use the retained copy %s of %s",
				a.Copy.Host, CopyID(a.Copy.Instance), cat.PlainNames(id))
			d.Remedy = "resolve any other differences of these tasks, and wait until muster has stopped them; " +
				"the copy keeps their writes"
			own = append(own, d)
		}
		out = append(out, recovery.OwnedBy(cat.PlainNames(id), own...)...)
	}
	if waiting && cat.recovery != nil && !cat.recovery.Incomplete() {
		out = append(out, cat.describeUnlistedAgents()...)
	}
	return out
}

func (cat *Catalog) describeUnlistedAgents() (out []recovery.Difference) {
	for _, agent := range cat.unlistedAgents() {
		d := recovery.NewDifference(recovery.AwaitedNode, agent,
			"%s has not listed its group volumes, and may have newer data; "+
				"stopped users of such volumes wait for it", cat.agents.ByID[agent].Host)
		d.Remedy = "start the node, or discard this if it is lost"
		d.Discard = "continue without the node"
		d.OnDiscard = func(time.Time) { setKey(&cat.volumeIndex.skipped, agent, true) }
		out = append(out, d)
	}
	return out
}

func (cat *Catalog) describeUndecidedCopy(vol *Volume, live *Copy, c *Copy) recovery.Difference {
	id := c.ID()
	d := recovery.NewDifference(recovery.Conflict, id,
		"the copy %s on %s (generation %d) may have the current data of %s, "+
			"in place of the copy %s on %s (generation %d)", CopyID(id), c.Host, c.generation, cat.PlainNames(vol.id),
		CopyID(live.ID()), live.Host, vol.evidenceFor(live).generation)
	if cat.isStillInUse(vol, c) {
		d.What += "; its tasks are still running"
	}
	d.Remedy = fmt.Sprintf("to read it, run `muster volume backup %s FILE`; if it has the data that you want, run %s",
		CopyID(id), AttachCommand(id, live.Index))

	d.Confirm = fmt.Sprintf("run all users of the volume on this copy, and retain the one on %s", live.Host)
	d.OnConfirm = func(now time.Time) error {
		_, err := cat.chooseUndecidedCopy(now, vol, c)
		return err
	}
	d.Discard = "stop its tasks, and keep it as a retained copy"
	d.OnDiscard = func(time.Time) {
		for _, one := range append(vol.undecidedBeside(c), c) {
			cat.volumes[one.Service].dismiss(one)
		}
	}
	if len(vol.undecidedBeside(c)) > 0 {
		const likewise = "; likewise for the shared volumes that they use with it"
		d.Confirm += likewise
		d.Discard += likewise
	}
	return d
}

func (cat *Catalog) describeLeftCopy(vol *Volume, live *Copy) recovery.Difference {
	d := recovery.NewDifference(recovery.Conflict, live.ID(),
		"the copy %s on %s belonged to %s, which has switched volumes since",
		CopyID(live.ID()), live.Host, cat.PlainNames(vol.id))
	d.Remedy = "start the node that has the newer data, or attach that data with `muster volume recover`" +
		vol.suggestBackups(live)
	d.Confirm = "use this copy, although it may be outdated"
	d.OnConfirm = func(now time.Time) error {
		cat.keepLiveCopy(now, vol, live)
		return nil
	}
	return d
}

// fallbackFor returns the newest other copy, if the node of the live copy lacks it or cannot adopt it. A user has
// then dismissed all used copies, or a move has not installed its target. Used copies come before complete ones.
// A copy on a node that has left the cluster cannot be chosen, so it does not count.
func (vol *Volume) fallbackFor(live *Copy) (newest *Copy) {
	if !vol.keepsFailing(live) || (!live.IsProvisional() && !vol.group.arrangements[live.ID()].missing) {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(vol.passive)) {
		c := vol.passive[id]
		hasData := c.generation > 0 || !c.Undated
		if c.state != stateUnclaimed || c.Index != live.Index || !hasData || !vol.isInCluster(c) {
			continue
		}
		if newest == nil || cmp.Or(cmp.Compare(c.generation, newest.generation), c.Time.Compare(newest.Time)) > 0 {
			newest = c
		}
	}
	if newest == nil {
		return nil
	}
	return vol.preferStandby(live, newest)
}

// preferStandby returns the newest standby copy of a live one, unless another copy may have later data.
func (vol *Volume) preferStandby(live, other *Copy) *Copy {
	if other.generation > live.Generation() {
		return other
	}
	newest := other
	for _, c := range vol.followersOf(live.ID()) {
		if c.state == stateStandby && vol.isInCluster(c) && (newest.Undated || c.Time.After(newest.Time)) {
			newest = c
		}
	}
	return newest
}

func (cat *Catalog) describeFallbackCopy(vol *Volume, live *Copy, c *Copy) recovery.Difference {
	id := c.ID()
	d := recovery.NewDifference(recovery.Conflict, live.ID(),
		"%s is unavailable on %s: %s; its newest other copy is %s on %s",
		cat.PlainNames(vol.id), live.Host, vol.group.arrangements[live.ID()].problem, CopyID(id), c.Host)
	d.Remedy = "choose a copy from `muster volume list`, as in " + AttachCommand(id, live.Index)
	if c.generation == 0 {
		return d // only that command checks the copy against its last pass
	}

	d.Confirm = "run all users of the volume on that copy"
	d.OnConfirm = func(now time.Time) error {
		_, err := cat.chooseUndecidedCopy(now, vol, c)
		return err
	}
	return d
}

// keepLiveCopy records that a user wants a live copy that its users have left.
func (cat *Catalog) keepLiveCopy(now time.Time, vol *Volume, live *Copy) {
	cat.backups.followChoice(now, vol, live)
	cat.standbys.retain(vol, vol.followersOf(live.ID())...) // they may be newer
	live.generation = generation.Resumed(vol.evidenceFor(live).generation)
	if _, listed := vol.group.listed[live.ID()]; listed {
		live.creation = created // the node may have shelved it, and can then install it but not adopt it
	}
	vol.enter(live, position{live.state, confirmed})
}

// chooseUndecidedCopy applies a user's choice of a copy.
func (cat *Catalog) chooseUndecidedCopy(now time.Time, vol *Volume, c *Copy) (*Move, error) {
	cat.agents.Refresh()
	c.Agent = cat.currentAgent(c)
	if _, known := cat.agents.ByID[c.Agent]; !known {
		return nil, invalid("/", "the copy %s is on %s, which has left the cluster", CopyID(c.ID()), c.Host)
	}
	if m := vol.activeMove(c.Index); m != nil {
		return nil, inProgress(m)
	}

	for _, other := range vol.undecidedBeside(c) {
		cat.switchToChosenCopy(now, other)
	}
	return cat.switchToChosenCopy(now, c), nil
}

// undecidedBeside returns the undecided copies of a volume's companions that are installed on the node of c. Companions
// must be on one node, so a decision about c applies to them too.
func (vol *Volume) undecidedBeside(c *Copy) (found []*Copy) {
	if !vol.isInstalled(c) {
		return nil
	}
	for _, v := range vol.companions(c.Index) {
		all := v.vol.undecidedCopies(v.index)
		at := slices.IndexFunc(all, func(other *Copy) bool {
			return other.Agent == c.Agent && v.vol.isInstalled(other)
		})
		if at >= 0 && v.vol.activeMove(v.index) == nil {
			found = append(found, all[at])
		}
	}
	return found
}

// switchToChosenCopy dismisses the other candidates. It exceeds their generations, so a later recovery agrees.
func (cat *Catalog) switchToChosenCopy(now time.Time, c *Copy) *Move {
	vol := cat.volumes[c.Service]
	for _, other := range vol.undecidedCopies(c.Index) {
		c.generation = max(c.generation, other.generation)
		vol.dismiss(other)
	}
	m := cat.mover.switchToFoundCopy(now, vol, vol.liveAt(c.Index), c)
	cat.backups.followChoice(now, vol, c)
	return m
}

// checkNoConflict keeps a recovery from choosing an older copy while tasks have used one that the records lack.
func (cat *core) checkNoConflict(vol *Volume, index int) error {
	if cat.recovery == nil {
		return nil
	}
	used := slices.DeleteFunc(vol.disputedCopies(), func(c *Copy) bool {
		e := vol.evidenceFor(c)
		return c.hasIndex() || e.unused || (e.index != index && (vol.isDirectory || e.index != instance.NoIndex))
	})
	if len(used) == 0 {
		return nil
	}

	newest := slices.MaxFunc(used, func(a, b *Copy) int { return cmp.Compare(a.generation, b.generation) })
	return invalid("/service", "the copy %s on %s may have the current data of %s: to use it, run %s; otherwise resolve "+
		"its conflict in `muster cluster recovery`", CopyID(newest.ID()), newest.Host, vol.id,
		AttachCommand(newest.ID(), index))
}

// occupiedCopies returns the requests to shelve a copy that fail because tasks still use it.
func (vol *Volume) occupiedCopies() (found []*arrangement) {
	for _, a := range vol.group.arrangements {
		if a.Action == protection.Shelve && a.inUse {
			found = append(found, a)
		}
	}
	slices.SortFunc(found, func(a, b *arrangement) int { return cmp.Compare(a.Copy.Instance, b.Copy.Instance) })
	return found
}

// undecidedTasks returns the running tasks of a volume's users on an agent that the recovery has not adopted.
func (cat *core) undecidedTasks(vol *Volume, agent string) (tasks []string) {
	for _, u := range vol.users() {
		if cat.recovery == nil || u.service == nil {
			continue
		}
		for _, f := range cat.recovery.SightingsOf(u.service.id, recovery.Undecided) {
			if f.Agent == agent && !f.Dormant {
				tasks = append(tasks, f.LiveTasks()...)
			}
		}
	}
	return tasks
}

// isStillInUse reports whether a copy was listed as in use, and its node still runs a user of the volume.
func (cat *core) isStillInUse(vol *Volume, c *Copy) bool {
	return vol.group.listed[c.ID()].InUse && (vol.hasUsersOn(c.Agent) || len(cat.undecidedTasks(vol, c.Agent)) > 0)
}

// vacateCopy stops the tasks on a retained copy. A conflict about their own persistent volumes stays open.
func (cat *Catalog) vacateCopy(now time.Time, vol *Volume, agent string) {
	cat.mover.stopUsers(now, vol, agent)
	for _, task := range cat.undecidedTasks(vol, agent) {
		cat.driver.Kill(task, agent)
	}
}

// AttachCommand returns the command that gives volumes to an index. For NoIndex, the CLI asks if the service has several.
func AttachCommand(id string, index int) string {
	if index == instance.NoIndex {
		return fmt.Sprintf("`muster volume recover %s`", CopyID(id))
	}
	return fmt.Sprintf("`muster volume recover %s --index %d`", CopyID(id), index)
}

// isInCluster reports whether a copy's machine is a node of the cluster, under any agent ID.
func (cat *core) isInCluster(c *Copy) bool {
	agent := cat.currentAgent(c)
	_, known := cat.agents.ByID[agent]
	return known
}

func (vol *Volume) isInstalled(c *Copy) bool {
	_, known := vol.agents.ByID[c.Agent]
	return known && vol.group.listed[c.id].Installed
}
