package storage

import (
	"cmp"
	"path"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// A request for one volume starts a move for each of its companions. movebarriers.go keeps these moves in step.

// plannedMove is a move that has been found possible.
type plannedMove struct {
	volumeRef
	request MoveRequest
	target  placement.Node
}

// startTogether is StartMove for the requested volumes and their companions. It returns the move of the first.
func (cat *Catalog) startTogether(
	now time.Time, r MoveRequest, requested []volumeRef, machines []placement.Machine,
) (Move, error) {
	cat.agents.Refresh()
	all := r.affectedVolumes(requested)
	for _, v := range all {
		if err := r.authorize(v.vol.id); err != nil {
			return Move{}, err
		}
		if err := cat.checkMovable(v); err != nil {
			return Move{}, err
		}
	}
	for _, v := range all {
		if m := v.vol.activeMove(v.index); m != nil {
			return v.vol.joinMove(m, r.forVolume(v, slices.Contains(requested, v)))
		}
	}
	if m, handled, err := cat.relocateAll(now, r, all); handled {
		return m, err
	}
	var failure error
	for _, r.Agent = range cat.candidateAgents(r, all, machines) {
		plans, err := cat.planTogether(now, r, all, len(requested), machines)
		if err == nil {
			return cat.createTogether(now, plans), nil
		}
		failure = cmp.Or(failure, err)
	}
	return Move{}, failure
}

func (cat *Catalog) createTogether(now time.Time, plans []plannedMove) Move {
	var first *Move
	for _, p := range plans {
		m := cat.mover.create(now, p.vol, p.index, p.request, p.target)
		first = cmp.Or(first, m)
		if len(plans) > 1 {
			m.Together = first.ID
			cat.mover.store(m)
		}
	}
	cat.scheduler.Tick(now)
	return plans[0].vol.snapshotOf(first)
}

func (r MoveRequest) authorize(id string) error {
	if r.Authorize == nil {
		return nil
	}
	return r.Authorize(id)
}

// checkMovable returns an error if a task that the scheduler would not stop can mount a volume.
func (cat *Catalog) checkMovable(v volumeRef) error {
	if v.vol.group == nil {
		return nil
	}
	for parent := v.vol.group.Name; parent != "."; {
		parent = path.Dir(parent)
		if users := cat.volumeIndex.users[GroupVolumeID(v.vol.group.Group, parent)]; len(users) > 0 {
			return invalid("/service", "%s mounts the directory that contains %s: mount single volumes there instead",
				users[0].app.ID, v.vol.id)
		}
	}
	return nil
}

// relocateAll applies relocateByRequest to a recovery.
func (cat *Catalog) relocateAll(
	now time.Time, r MoveRequest, all []volumeRef,
) (out Move, handled bool, _ error) {
	for _, v := range all {
		if r.Kind != Recovery || v.vol.group == nil || v.live() == nil {
			continue
		}
		m, applies, err := cat.relocateByRequest(now, v.vol, v.live(), r.Agent)
		if err != nil {
			return out, true, err
		}
		if applies {
			out, handled = v.vol.snapshotOf(m), true
		}
	}
	if handled {
		cat.scheduler.Tick(now)
	}
	return out, handled, nil
}

// forVolume returns the part of a request that applies to one volume. A companion only moves.
func (r MoveRequest) forVolume(v volumeRef, requested bool) MoveRequest {
	failed, withSet := r.hasFailed(v), r.recoversWithSet(v)
	applies := requested
	if r.Kind == Recovery {
		applies = failed || withSet
	}
	if !applies {
		return MoveRequest{
			Kind: Relocation, Service: v.vol.id, Index: &v.index, Agent: r.Agent, WithinQuota: r.WithinQuota,
		}
	}

	unavailable := append(slices.Clip(r.AllUnavailable), r.Unavailable)
	r.Service = v.vol.id
	r.Index = &v.index
	r.withSet = withSet
	r.Unavailable = ""
	if live := v.live(); live != nil && slices.Contains(unavailable, live.ID()) {
		r.Unavailable = live.ID()
	}
	for _, p := range r.Parts {
		if p.Service == v.vol.id && p.Index == v.index {
			r.Archive, r.Secret = p.Archive, p.Secret
			r.Copy = p.Copy
		}
	}
	return r
}

// candidateAgents returns the possible targets, best first. "" leaves the choice to the only move.
func (cat *Catalog) candidateAgents(r MoveRequest, all []volumeRef, machines []placement.Machine) []string {
	if r.Agent != "" || len(all) == 1 || all[0].vol.latest().IsGlobal() {
		return []string{r.Agent}
	}
	own := cmp.Or(all[0].live(), &Copy{}).Agent
	down := cat.downMatcher()
	weight := map[string]int{}
	for _, v := range all {
		live := v.live()
		if live == nil {
			continue
		}
		if !down(live) && !slices.Contains(r.AllUnavailable, live.ID()) && !r.recoversWithSet(v) {
			weight[live.Agent] += len(all) + 1
		}
		if newest, found := v.vol.newestCopy(live); found && (r.Kind != Relocation || newest.State == Standby) {
			weight[newest.Agent]++
		}
	}
	machines = slices.DeleteFunc(slices.Clone(machines), func(m placement.Machine) bool {
		return m.Node().Agent == own && (r.Kind == Relocation || weight[own] == 0)
	})
	var replicas map[string]int
	if r.Kind == Relocation { // the other kinds go where the data is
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
func (cat *Catalog) planTogether(
	now time.Time, r MoveRequest, all []volumeRef, requested int, machines []placement.Machine,
) (plans []plannedMove, _ error) {
	plan := func(v volumeRef, r MoveRequest) error {
		_, r, err := cat.checkMove(r)
		var target placement.Node
		if err == nil {
			r, target, err = cat.planMove(now, v.vol, v.index, r, machines)
		}
		if err == nil {
			plans = append(plans, plannedMove{v, r, target})
		}
		return err
	}
	var stranded error
	down, isRequest := cat.downMatcher(), false
	for n, v := range all {
		part, live := r.forVolume(v, n < requested), v.live()
		switch {
		case part.Kind == Recovery:
			if _, possible := cat.backups.newestData(v.vol, live, r.OnDamage); !possible {
				stranded = cmp.Or(stranded, v.checkLeftOut(r.Agent))
				continue
			}
		case part.Kind == Relocation && live != nil &&
			(live.Agent == r.Agent || (v.vol.latest().IsGlobal() && part.Kind != r.Kind)):
			continue
		case part.Kind != r.Kind && (live == nil || down(live) || r.Agent == ""):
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
		return nil, cmp.Or(plan(all[0], first), error(&definition.StateError{Message: "no volume needs a " + r.Kind}))
	}
	return plans, stranded
}

// checkLeftOut returns an error if a volume that a recovery cannot bring to an agent may return on another one. Its
// users could then run nowhere.
func (v volumeRef) checkLeftOut(agent string) error {
	live := v.live()
	if live.IsLost() || live.Agent == agent || v.vol.latest().IsGlobal() {
		return nil
	}
	if tracked := v.vol.group; tracked != nil && cmp.Or(tracked.arrangements[live.ID()], &arrangement{}).missing {
		return nil
	}
	return invalid("/service", "%s has no complete copy, and must be on one node with the other volumes: wait for %s. "+
		"If that node is lost, run `muster node gone %[2]s`, and then this command again", v.vol.id, live.Host)
}
