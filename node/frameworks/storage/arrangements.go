package storage

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/storage/protection"
	"muster/offers/extension/generation"
)

// Each record of a group volume's copy implies a place on its node: installed where tasks mount it, shelved, or in the
// trash. The worker has the node arrange that. The results are not stored, so every leader has the nodes confirm its
// records before it starts a task on them.

// confirmInterval is how often a live copy is confirmed again. A user can delete it through its node.
const confirmInterval = time.Minute

// arrangement is the state of the request for one copy.
type arrangement struct {
	protection.Arrangement
	done    bool
	due     time.Time // of the next attempt
	delay   time.Duration
	problem string // of the last attempt

	missing    bool
	inUse      bool
	unreserved bool
	left       uint64 // the generation of a live copy that its node has fenced without the scheduler's knowledge
	superseded bool

	mayBeDeleted bool // a user has deleted a standby copy since the last response, perhaps together with this one
}

func (a *arrangement) isDue(now time.Time) bool {
	repeats := !a.done || a.Action == protection.Install
	return repeats && (!now.Before(a.due) || a.due.Sub(now) > confirmInterval) // the clock may have been set back
}

func (a *arrangement) record(now time.Time, r protection.ArrangementReport) {
	a.problem = r.Error
	a.missing = r.Missing
	a.superseded = r.Superseded
	a.inUse = r.InUse
	a.unreserved = r.Unreserved
	a.mayBeDeleted = false
	if r.Error == "" {
		a.done = true
		a.delay = 0
		a.due = now.Add(confirmInterval)
		return
	}
	a.done = a.done && !r.Missing && !r.Superseded // an outage does not keep tasks from restarting
	a.delay = min(max(2*a.delay, time.Second), confirmInterval/4)
	a.due = now.Add(a.delay)
}

func (cat *core) mayArrange(a *arrangement, now time.Time) bool {
	m, known := cat.agents.ByID[a.Copy.Agent]
	return a.isDue(now) && known && m.State != agents.Unreachable && cat.agents.Responds(m.Agent)
}

func (vol *Volume) requestCreation(live *Copy) {
	a := &arrangement{Arrangement: protection.Arrangement{Copy: live.Reservation(), Action: protection.Create}}
	setKey(&vol.group.arrangements, live.ID(), a)
}

// planArrangements derives the requests from a tracked volume's records.
func (vol *Volume) planArrangements() {
	before, next := vol.group.arrangements, map[string]*arrangement{}
	want := func(r protection.Arrangement) {
		a := before[r.Copy.Instance]
		if a == nil || (!a.Same(r) && (a.Action != protection.Create || r.Action != protection.Shelve)) {
			a = &arrangement{Arrangement: r}
		}
		next[r.Copy.Instance] = a
	}
	for _, v := range vol.unusedCopies() {
		if !vol.isUndecided(v.Instance) {
			v.Agent = vol.currentAgent(v.record)
			want(protection.Arrangement{Copy: v.Reservation, Action: protection.Shelve})
		}
	}
	for _, live := range vol.liveCopies() {
		if live.trust == confirmed && !vol.isSwitching(live.Index) &&
			(!live.IsLost() || vol.activeMove(live.Index) == nil) {
			vol.resumeGeneration(live)
			want(vol.arrangementOf(live))
		}
	}
	vol.group.arrangements = next
	vol.confirmIdleCopiesBy(vol.now.Add(volumePollInterval))
	for _, a := range next {
		if vol.group.unused && len(vol.users()) > 0 && a.done && a.Action == protection.Install && a.problem == "" {
			a.due = vol.now // the volume may have been deleted with its earlier users
		}
		if vol.mayArrange(a, vol.now) {
			vol.wakeWorker()
			break
		}
	}
}

// confirmLiveCopiesNow brings forward the next confirmation of each live copy.
func (vol *Volume) confirmLiveCopiesNow() {
	for _, a := range vol.group.arrangements {
		if a.Action == protection.Install && a.problem == "" {
			a.due = vol.now
		}
	}
}

func (vol *Volume) arrangementOf(live *Copy) protection.Arrangement {
	r := protection.Arrangement{Copy: live.Reservation(), Action: protection.Install}
	if heir := vol.heirOf(live); heir != "" {
		r.Copy.Agent = heir
	}
	if live.IsProvisional() {
		r.Action = protection.Adopt
		r.Used = live.generation > 0 || slices.ContainsFunc(vol.users(), func(u volumeUser) bool {
			return slices.Contains(u.hosts(), live.Host)
		})
	}
	return r
}

// Arrangements returns the requests that are due, in no particular order.
func (cat *Catalog) Arrangements(now time.Time) (due []protection.Arrangement) {
	cat.agents.ResetLiveness()
	if len(cat.releases.byID) > 0 {
		cat.agents.Refresh()
	}
	add := func(a *arrangement) {
		if a != nil && cat.mayArrange(a, now) {
			due = append(due, a.Arrangement)
		}
	}
	for _, vol := range cat.volumeIndex.tracked {
		for _, a := range vol.group.arrangements {
			add(a)
		}
	}
	for _, r := range cat.releases.byID {
		if !cat.awaitsInstallation(r.Copy) {
			add(r.discard)
		}
	}
	return due
}

// FinishArrangement records the result of a request, unless another one has replaced it.
func (cat *Catalog) FinishArrangement(now time.Time, r protection.ArrangementReport) {
	cat.scheduler.Settle(now)
	defer cat.scheduler.Tick(now)
	if pending := cat.releases.byID[r.Copy.Instance]; pending != nil {
		cat.releases.finishDiscard(now, pending, r)
		return
	}
	vol, standby := cat.standbyByID(r.Copy.Instance)
	if vol == nil || vol.group == nil {
		return
	}
	a := vol.group.arrangements[r.Copy.Instance]
	if a == nil || !a.Same(r.Arrangement) {
		return
	}
	before := *a
	a.record(now, r)
	newer := r.Error == "" && r.Generation > r.Copy.Generation
	switch live := cat.liveByID(r.Copy.Instance); {
	case live != nil && (r.Replaced || vol.wasDeletedWithClaim(r)):
		vol.dropReplacedCopy(live, r.Copy.Agent)
	case live != nil && r.Error == "":
		vol.confirmLiveCopy(live, a, r)
	case newer && vol.copies[r.Copy.Instance] != nil:
		vol.learnGeneration(vol.copies[r.Copy.Instance], r.Generation)
	case r.InUse && r.Action == protection.Shelve:
		cat.vacateCopy(now, vol, r.Copy.Agent)
	case r.InUse && r.Action == protection.Install:
		vol.stopGlobalReaders(r.Copy.Agent)
	}
	if standby != nil && standby.passRecord != nil {
		cat.standbys.confirmFoundCopy(vol, standby, r)
	}
	if before.done != a.done || before.problem != a.problem {
		cat.markChanged(vol.id)
	}
}

func (vol *Volume) confirmLiveCopy(live *Copy, a *arrangement, r protection.ArrangementReport) {
	if r.Generation > r.Copy.Generation && r.Generation != generation.Resumed(r.Generation) {
		a.done = false
		a.left = r.Generation
		a.problem = "it has moved since the cluster's records were saved"
		return
	}
	if r.Generation > vol.evidenceFor(live).generation { // otherwise the node's list has already shown it
		vol.retainFollowersIfSwitched(live, r.Generation)
	}
	if live.IsProvisional() || live.Agent != r.Copy.Agent || live.IsLost() || r.Generation > live.Generation() {
		live.creation = created
		live.Agent = r.Copy.Agent
		live.generation = max(live.generation, r.Generation)
		vol.storeCopy(live)
		vol.observe(live, seenUsable)
		vol.markChanged(vol.id)
		vol.wakeWorker() // a backup may be waiting
	}
	if vol.group.unused && len(vol.users()) > 0 {
		vol.group.unused = false
		vol.markChanged(vol.id)
	}
	a.left = 0
	if (a.Action == protection.Adopt && r.Generation == live.Generation()) ||
		a.Action == protection.Install {
		a.Arrangement = vol.arrangementOf(live)
	}
}

// dropReplacedCopy forgets a live copy that a user has deleted or replaced through its node. What is there now starts
// another history. If the users were deleted too, so are the other copies, apart from those with writes of their own.
func (vol *Volume) dropReplacedCopy(live *Copy, agent string) {
	if vol.group.unused {
		for _, v := range vol.unusedCopies() {
			if v.CopyOf != live.Index || v.Diverged || v.State == Incoming || vol.mover.checkUnread(v.Instance) != nil {
				continue
			}
			if c := vol.passive[v.Instance]; c != nil {
				vol.standbys.remove(vol, c)
			} else if _, m := vol.mover.withSecondary(v.Instance); m != nil && !m.Active() {
				vol.mover.remove(vol, m)
			}
		}
		for _, m := range vol.moves {
			if m.Index == live.Index && m.Secondary == nil && !m.Active() {
				vol.mover.remove(vol, m)
			}
		}
	}
	wasSplit := vol.isSplit()
	vol.observe(live, deletedOnNode)
	if m, known := vol.agents.ByID[agent]; known && !vol.group.unused {
		vol.replaceVolumeHost(live.Host, "")
		if wasSplit {
			vol.beginCopySearch() // it stays a live copy only if it has data
		} else {
			vol.adoptCopyOn(live.Index, m.Node, firstCopy)
		}
	}
	vol.group.unused = len(vol.users()) == 0
}

// finishDiscard is FinishArrangement for a copy that is being deleted. Its node keeps one that is newer than recorded.
func (rel *releases) finishDiscard(now time.Time, pending *release, r protection.ArrangementReport) {
	if !pending.discard.Same(r.Arrangement) {
		return
	}
	pending.discard.record(now, r)
	if vol := rel.volumes[pending.Service]; r.Error == "" && vol.group != nil {
		vol.learnGeneration(pending.Copy, r.Generation)
	}
	if pending.state == stateDeleting && (r.Error == "" || r.Missing) {
		rel.report(pending, missing)
	}
}

// discardGroupCopies is requestVolumes for the copies of group volumes.
func (rel *releases) discardGroupCopies() {
	var gone map[string]bool
	for _, id := range slices.Sorted(maps.Keys(rel.byID)) {
		r := rel.byID[id]
		if r.discard == nil {
			continue
		}
		rel.agents.Refresh()
		if gone == nil {
			gone = rel.agents.Gone()
		}
		switch r.discard.Copy.Agent = rel.currentAgent(r.Copy); {
		case gone[r.discard.Copy.Agent] || rel.successorOf(r.Copy) != "":
			rel.report(r, nodeGone)
		case rel.mayArrange(r.discard, rel.now) && !rel.awaitsInstallation(r.Copy):
			rel.wakeWorker()
		}
	}
}

// awaitsInstallation reports whether the deletion of a used directory waits until a node has installed its successor.
// The successor's disk has no generation before that, so only this copy can tell a recovery that the data has moved.
func (cat *core) awaitsInstallation(deleted *Copy) bool {
	vol := cat.volumes[deleted.Service]
	if vol.group == nil || deleted.generation == 0 {
		return false
	}
	live := vol.liveAt(deleted.Index)
	if live == nil || live.generation <= deleted.generation || !cat.agents.IsReachable(live.Agent) {
		return false
	}
	a := vol.group.arrangements[live.id]
	return a != nil && !a.done && (a.problem == "" || a.inUse)
}

// keepsFailing reports whether a node that responds has repeatedly failed to arrange a copy.
func (vol *Volume) keepsFailing(live *Copy) bool {
	a := vol.group.arrangements[live.ID()]
	return a != nil && !a.done && a.delay >= confirmInterval/4 && vol.agents.Responds(live.Agent)
}

// DegradedVolumes returns the tracked volumes that are unusable, although their nodes respond.
func (cat *Catalog) DegradedVolumes() (out []driver.Problem) {
	for id, vol := range cat.volumeIndex.tracked {
		for _, live := range vol.liveCopies() {
			var reason string
			switch a := vol.group.arrangements[live.ID()]; {
			case !live.IsLost() && vol.isMissingOnHeir(live):
				remedy := cat.explainLoss(vol, live).Remedy
				reason = "is missing on " + live.Host + ", which has a new agent ID: " + remedy
			case a == nil || live.IsLost() || live.unreachable:
			case a.left > 0 || a.superseded:
				reason = fmt.Sprintf("has moved since the cluster's records were saved: run `muster volume recover %s "+
					"--index %d --to NODE` with the node that `muster volume list` shows", id, live.Index)
			case vol.keepsFailing(live):
				reason = "is unavailable on " + live.Host + ": " + a.problem
			}
			if reason != "" {
				out = append(out, driver.Problem{ID: id, Reason: reason})
				break
			}
		}
	}
	return out
}
