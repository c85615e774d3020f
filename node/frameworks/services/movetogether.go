package services

import (
	"cmp"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
)

// A request for one volume starts a move for each of its companions. movebarriers.go keeps these moves in step.

// plannedMove is a move that has been found possible.
type plannedMove struct {
	volumeRef
	request MoveRequest
	target  placement.Node
}

// startTogether is StartMove for the requested volumes and their companions. It returns the move of the first.
func (s *Scheduler) startTogether(
	now time.Time, r MoveRequest, requested []volumeRef, machines []placement.Machine,
) (protection.Move, error) {
	s.refreshAgents()
	all := withCompanions(slices.Clone(requested)...)
	for _, v := range all {
		if err := r.authorize(v.sv.id); err != nil {
			return protection.Move{}, err
		}
		if err := s.checkMovable(v); err != nil {
			return protection.Move{}, err
		}
	}
	for _, v := range all {
		if m := v.sv.activeMove(v.index); m != nil {
			return v.sv.joinMove(m, r.forVolume(v, slices.Contains(requested, v)))
		}
	}
	if m, handled, err := s.relocateAll(now, r, all); handled {
		return m, err
	}
	var failure error
	for _, r.Agent = range s.candidateAgents(r, all, machines) {
		plans, err := s.planTogether(now, r, all, len(requested), machines)
		if err == nil {
			return s.createTogether(now, plans), nil
		}
		failure = cmp.Or(failure, err)
	}
	return protection.Move{}, failure
}

func (s *Scheduler) createTogether(now time.Time, plans []plannedMove) protection.Move {
	var first *protection.Move
	for _, p := range plans {
		m := s.mover.create(now, p.sv, p.index, p.request, p.target)
		if first = cmp.Or(first, m); len(plans) > 1 {
			m.Together = first.ID
			s.mover.store(m)
		}
	}
	s.Tick(now)
	return plans[0].sv.copyOf(first)
}

func (r MoveRequest) authorize(id string) error {
	if r.Authorize == nil {
		return nil
	}
	return r.Authorize(id)
}

// checkMovable returns an error if a task that the scheduler would not stop can mount a volume.
func (s *Scheduler) checkMovable(v volumeRef) error {
	if v.sv.volume == nil {
		return nil
	}
	for parent := v.sv.volume.Name; parent != "."; {
		parent = path.Dir(parent)
		if users := s.volumeIndex.users[GroupVolumeID(v.sv.volume.Group, parent)]; len(users) > 0 {
			return invalid("/service", "%s mounts the directory that contains %s: mount single volumes there instead",
				users[0].app.ID, v.sv.id)
		}
	}
	return nil
}

// relocateAll applies relocateByRequest to a recovery.
func (s *Scheduler) relocateAll(
	now time.Time, r MoveRequest, all []volumeRef,
) (out protection.Move, handled bool, _ error) {
	for _, v := range all {
		if r.Kind != protection.Recovery || v.sv.volume == nil || v.instance() == nil {
			continue
		}
		m, applies, err := s.relocateByRequest(now, v.sv, v.instance(), r.Agent)
		if err != nil {
			return out, true, err
		}
		if applies {
			out, handled = v.sv.copyOf(m), true
		}
	}
	if handled {
		s.Tick(now)
	}
	return out, handled, nil
}

// forVolume returns the part of a request that applies to one volume. A companion only moves.
func (r MoveRequest) forVolume(v volumeRef, requested bool) MoveRequest {
	i, unavailable := v.instance(), append(slices.Clip(r.AllUnavailable), r.Unavailable)
	if r.Service, r.Index, r.Unavailable = v.sv.id, &v.index, ""; i != nil && slices.Contains(unavailable, i.ID()) {
		r.Unavailable = i.ID()
	}
	switch down := i != nil && (i.Lost || r.Unavailable != ""); {
	case r.Kind == protection.Recovery && down:
	case r.Kind == protection.Recovery, !requested:
		return MoveRequest{Kind: protection.Relocation, Service: r.Service, Index: r.Index, Agent: r.Agent}
	}
	for _, p := range r.Parts {
		if p.Service == v.sv.id && p.Index == v.index {
			r.Archive, r.Secret = p.Archive, p.Secret
			r.Copy = p.Copy
		}
	}
	return r
}

// candidateAgents returns the possible targets, best first. "" leaves the choice to the only move.
func (s *Scheduler) candidateAgents(r MoveRequest, all []volumeRef, machines []placement.Machine) []string {
	if r.Agent != "" || len(all) == 1 || all[0].sv.App.IsGlobal() {
		return []string{r.Agent}
	}
	own, down, weight := cmp.Or(all[0].instance(), &Instance{}).Agent, s.downMatcher(), map[string]int{}
	for _, v := range all {
		i := v.instance()
		if i == nil {
			continue
		}
		if !down(i) && !slices.Contains(r.AllUnavailable, i.ID()) {
			weight[i.Agent] += len(all) + 1
		}
		if newest, found := v.sv.newestCopy(i); found && (r.Kind != protection.Relocation || newest.State == Standby) {
			weight[newest.Agent]++
		}
	}
	machines = slices.DeleteFunc(slices.Clone(machines), func(m placement.Machine) bool {
		return m.Node().Agent == own && (r.Kind == protection.Relocation || weight[own] == 0)
	})
	var replicas map[string]int
	if r.Kind == protection.Relocation { // the other kinds go where the data is
		replicas = countReplicasOfVolumes(all)
	}
	slices.SortStableFunc(machines, func(a, b placement.Machine) int {
		return cmp.Or(compareBool(a.UnavailableReason() != "", b.UnavailableReason() != ""),
			replicas[a.Node().Agent]-replicas[b.Node().Agent],
			weight[b.Node().Agent]-weight[a.Node().Agent], cmp.Compare(b.FreeCPUs(), a.FreeCPUs()))
	})
	var agents []string
	for _, m := range machines {
		agents = append(agents, m.Node().Agent)
	}
	if agents == nil {
		return []string{""}
	}
	return agents
}

// planTogether plans the moves that bring all volumes to r.Agent. The first of them are the requested ones. It leaves
// out a lost companion, unless it can be recovered too: the users that need it then wait for it.
func (s *Scheduler) planTogether(
	now time.Time, r MoveRequest, all []volumeRef, requested int, machines []placement.Machine,
) (plans []plannedMove, _ error) {
	plan := func(v volumeRef, r MoveRequest) error {
		_, r, err := s.checkMove(r)
		var target placement.Node
		if err == nil {
			r, target, err = s.planMove(now, v.sv, v.index, r, machines)
		}
		if err == nil {
			plans = append(plans, plannedMove{v, r, target})
		}
		return err
	}
	var stranded error
	down, isRequest := s.downMatcher(), false
	for n, v := range all {
		part, i := r.forVolume(v, n < requested), v.instance()
		switch {
		case part.Kind == protection.Recovery:
			if _, possible := s.backups.newestData(v.sv, i, r.OnDamage); !possible {
				stranded = cmp.Or(stranded, v.checkLeftOut(r.Agent))
				continue
			}
		case part.Kind == protection.Relocation && i != nil &&
			(i.Agent == r.Agent || v.sv.App.IsGlobal() && part.Kind != r.Kind):
			continue
		case part.Kind != r.Kind && (i == nil || down(i) || r.Agent == ""):
			continue
		}
		if err := plan(v, part); err != nil {
			return nil, err
		}
		isRequest = isRequest || part.Kind == r.Kind
	}
	if !isRequest { // nothing is left to do, and the first volume's error says why
		first := r.forVolume(all[0], true)
		first.Kind, plans = r.Kind, nil
		return nil, cmp.Or(plan(all[0], first), error(&StateError{"no volume needs a " + r.Kind}))
	}
	return plans, stranded
}

// checkLeftOut returns an error if a volume that a recovery cannot bring to an agent may return on another one. Its
// users could then run nowhere.
func (v volumeRef) checkLeftOut(agent string) error {
	i := v.instance()
	if i.Lost || i.Agent == agent || v.sv.App.IsGlobal() {
		return nil
	}
	if tracked := v.sv.volume; tracked != nil && cmp.Or(tracked.arrangements[i.ID()], &arrangement{}).missing {
		return nil
	}
	return invalid("/service", "%s has no complete copy, and must be on one node with the other volumes: wait for %s. "+
		"If that node is lost, run `muster node gone %[2]s`, and then this command again", v.sv.id, i.Host)
}
