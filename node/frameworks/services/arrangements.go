package services

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/runner/driver"
	"muster/node/frameworks/services/protection"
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
	left       uint64 // the generation of a live copy that its node has fenced without the scheduler's knowledge
	superseded bool
}

func (a *arrangement) isDue(now time.Time) bool {
	repeats := !a.done || a.Action == protection.Install
	return repeats && (!now.Before(a.due) || a.due.Sub(now) > confirmInterval) // the clock may have been set back
}

func (a *arrangement) record(now time.Time, r protection.ArrangementReport) {
	a.problem, a.missing, a.superseded = r.Error, r.Missing, r.Superseded
	a.inUse = r.InUse
	if r.Error == "" {
		a.done, a.delay, a.due = true, 0, now.Add(confirmInterval)
		return
	}
	a.done = a.done && !r.Missing && !r.Superseded // an outage does not keep tasks from restarting
	a.delay = min(max(2*a.delay, time.Second), confirmInterval/4)
	a.due = now.Add(a.delay)
}

func (s *state) mayArrange(a *arrangement, now time.Time) bool {
	m, known := s.agentTable.byID[a.Copy.Agent]
	return a.isDue(now) && known && m.state != agentUnreachable && s.responds(m.Agent)
}

func (sv *Service) requestCreation(i *Instance) {
	a := &arrangement{Arrangement: protection.Arrangement{Copy: i.Reservation(), Action: protection.Create}}
	setKey(&sv.volume.arrangements, i.ID(), a)
}

// planArrangements derives the requests from a tracked volume's records.
func (u updater) planArrangements() {
	before, next := u.volume.arrangements, map[string]*arrangement{}
	want := func(r protection.Arrangement) {
		a := before[r.Copy.Instance]
		if a == nil || !a.Same(r) && (a.Action != protection.Create || r.Action != protection.Shelve) {
			a = &arrangement{Arrangement: r}
		}
		next[r.Copy.Instance] = a
	}
	for _, v := range u.unusedCopies() {
		if !u.copies.undecided[v.Instance] {
			v.Agent = u.currentAgent(v.record)
			want(protection.Arrangement{Copy: v.Reservation, Action: protection.Shelve})
		}
	}
	for _, i := range u.sortedInstances() {
		if u.recoverer.isAccepted(i) && !u.heldForMove(i.Index) && (!i.Lost || u.activeMove(i.Index) == nil) {
			u.resumeGeneration(i)
			want(u.arrangementOf(i))
		}
	}
	u.volume.arrangements = next
	u.confirmIdleCopiesBy(u.now.Add(volumePollInterval))
	for _, a := range next {
		if u.volume.unused && len(u.users()) > 0 && a.done && a.Action == protection.Install && a.problem == "" {
			a.due = u.now // the volume may have been deleted with its earlier users
		}
		if u.mayArrange(a, u.now) {
			u.emit(Event{VolumeWork: true})
			break
		}
	}
}

func (sv *Service) arrangementOf(live *Instance) protection.Arrangement {
	r := protection.Arrangement{Copy: live.Reservation(), Action: protection.Install}
	if heir := sv.heirOf(live); heir != "" {
		r.Copy.Agent = heir
	}
	if live.Provisional {
		r.Action = protection.Adopt
		r.Used = live.Generation > 0 || slices.ContainsFunc(sv.users(), func(u volumeUser) bool {
			return slices.Contains(u.hosts(), live.Host)
		})
	}
	return r
}

// Arrangements returns the requests that are due, in no particular order.
func (s *Scheduler) Arrangements(now time.Time) (due []protection.Arrangement) {
	s.resetLiveness()
	if len(s.releases.byID) > 0 {
		s.refreshAgents()
	}
	add := func(a *arrangement) {
		if a != nil && s.mayArrange(a, now) {
			due = append(due, a.Arrangement)
		}
	}
	for _, sv := range s.volumeIndex.tracked {
		for _, a := range sv.volume.arrangements {
			add(a)
		}
	}
	for _, r := range s.releases.byID {
		add(r.discard)
	}
	return due
}

// FinishArrangement records the result of a request, unless another one has replaced it.
func (s *Scheduler) FinishArrangement(now time.Time, r protection.ArrangementReport) {
	s.settle(now)
	defer s.Tick(now)
	if pending := s.releases.byID[r.Copy.Instance]; pending != nil {
		if pending.discard.Same(r.Arrangement) {
			if pending.discard.record(now, r); r.Error == "" || r.Missing {
				s.releases.finish(pending)
			}
		}
		return
	}
	sv, standby := s.standbyByID(r.Copy.Instance)
	if sv == nil || sv.volume == nil {
		return
	}
	a := sv.volume.arrangements[r.Copy.Instance]
	if a == nil || !a.Same(r.Arrangement) {
		return
	}
	before := *a
	a.record(now, r)
	u, newer := s.updater(now, sv), r.Error == "" && r.Generation > r.Copy.Generation
	switch live := s.instance(r.Copy.Instance); {
	case live != nil && r.Replaced:
		u.dropReplacedCopy(live, r.Copy.Agent)
	case live != nil && r.Error == "":
		u.confirmLiveCopy(live, a, r)
	case newer:
		s.learnGeneration(now, sv, r.Copy.Instance, r.Generation)
	case r.InUse && r.Action == protection.Shelve:
		s.vacateCopy(now, sv, r.Copy.Agent)
	case r.InUse && r.Action == protection.Install:
		u.stopGlobalReaders(r.Copy.Agent)
	}
	if standby != nil {
		s.standbys.confirmFoundCopy(sv, standby, r)
	}
	if before.done != a.done || before.problem != a.problem {
		s.changed[sv.id] = true
	}
}

func (u updater) confirmLiveCopy(i *Instance, a *arrangement, r protection.ArrangementReport) {
	if r.Generation > r.Copy.Generation && r.Generation != generation.Resumed(r.Generation) {
		a.done, a.left, a.problem = false, r.Generation, "it has moved since the cluster's records were saved"
		return
	}
	if i.Provisional || i.Agent != r.Copy.Agent || i.Lost || r.Generation > i.ExpectedGeneration() {
		i.Provisional, i.Agent, i.Lost = false, r.Copy.Agent, false
		i.Generation = max(i.Generation, r.Generation)
		u.storeInstance(i)
		u.changed[u.id] = true
		u.emit(Event{VolumeWork: true}) // a backup may be waiting
	}
	if u.volume.unused && len(u.users()) > 0 {
		u.volume.unused, u.changed[u.id] = false, true
	}
	if a.left = 0; a.Action == protection.Adopt && r.Generation == i.ExpectedGeneration() ||
		a.Action == protection.Install {
		a.Arrangement = u.arrangementOf(i)
	}
}

// dropReplacedCopy forgets a live copy that a user has deleted or replaced through its node. What is there now starts
// another history. If the users were deleted too, so are the other copies, apart from those with writes of their own.
func (u updater) dropReplacedCopy(i *Instance, agent string) {
	if u.volume.unused {
		for _, v := range u.unusedCopies() {
			if v.CopyOf != i.Index || v.Diverged || v.State == Incoming || u.mover.checkUnread(v.Instance) != nil {
				continue
			}
			if c := u.copies.byID[v.Instance]; c != nil {
				u.standbys.remove(u.Service, c)
			} else if _, m := u.mover.withSecondary(v.Instance); m != nil && !m.Active() {
				u.mover.remove(u.Service, m)
			}
		}
		for _, m := range u.moves {
			if m.Index == i.Index && m.Secondary == nil && !m.Active() {
				u.mover.remove(u.Service, m)
			}
		}
	}
	wasSplit := u.isSplit()
	u.deleteInstance(i)
	if m, known := u.agentTable.byID[agent]; known && !u.volume.unused {
		u.replaceVolumeHost(i.Host, "")
		if wasSplit {
			u.beginCopySearch() // it stays a live copy only if it has data
		} else {
			u.adoptCopyOn(u.now, i.Index, m.Node)
		}
	}
	u.volume.unused = len(u.users()) == 0
}

// discardGroupCopies is requestVolumes for the copies of group volumes.
func (rel *releases) discardGroupCopies() {
	var gone map[string]bool
	for _, id := range slices.Sorted(maps.Keys(rel.byID)) {
		r := rel.byID[id]
		if r.discard == nil {
			continue
		}
		if rel.refreshAgents(); gone == nil {
			gone = rel.goneAgents()
		}
		switch r.discard.Copy.Agent = rel.currentAgent(r.Instance); {
		case gone[r.discard.Copy.Agent] || rel.successorOf(r.Instance) != "":
			rel.finish(r)
		case rel.mayArrange(r.discard, rel.lastSettled):
			rel.emit(Event{VolumeWork: true})
		}
	}
}

// keepsFailing reports whether a node that responds has repeatedly failed to arrange a copy.
func (sv *Service) keepsFailing(i *Instance) bool {
	a := sv.volume.arrangements[i.ID()]
	return a != nil && !a.done && a.delay >= confirmInterval/4 && sv.responds(i.Agent)
}

// degradedVolumes returns the tracked volumes that are unusable, although their nodes respond.
func (s *Scheduler) degradedVolumes() (out []driver.Problem) {
	for id, sv := range s.volumeIndex.tracked {
		for _, i := range sv.sortedInstances() {
			var reason string
			switch a := sv.volume.arrangements[i.ID()]; {
			case a == nil || i.Lost || i.AgentMissing:
			case a.left > 0 || a.superseded:
				reason = fmt.Sprintf("has moved since the cluster's records were saved: run `muster volume recover %s "+
					"--index %d --to NODE` with the node that `muster volume list` shows", id, i.Index)
			case sv.keepsFailing(i):
				reason = "is unavailable on " + i.Host + ": " + a.problem
			}
			if reason != "" {
				out = append(out, driver.Problem{ID: id, Reason: reason})
				break
			}
		}
	}
	return out
}
