package storage

import (
	"cmp"
	"slices"
	"time"

	"muster/node/frameworks/placement"
)

// targetRank orders the suitable targets of a move.
type targetRank struct {
	replicas   int
	hasStandby bool
	freeCPUs   float64
}

func (a targetRank) isBetterThan(b targetRank) bool {
	return cmp.Or(
		cmp.Compare(a.replicas, b.replicas),
		compareBool(b.hasStandby, a.hasStandby),
		cmp.Compare(b.freeCPUs, a.freeCPUs),
	) < 0
}

// countReplicasOfVolumes returns how many replicas each agent will have, of the sets of volumes that move together.
func countReplicasOfVolumes(volumes []volumeRef) map[string]int {
	counts := map[string]int{}
	for _, v := range volumes {
		for _, id := range v.vol.replicaSet() {
			v.vol.volumes[id].CountReplicas(counts)
		}
	}
	return counts
}

func (vol *Volume) replicaSet() []string {
	if vol.owner == nil {
		return nil
	}
	return vol.owner.ReplicaSet()
}

// CountReplicas adds how many live copies in use each agent will have when the moves have finished.
func (vol *Volume) CountReplicas(counts map[string]int) {
	for c := range vol.live.Of {
		if !c.isSpare() && !c.IsLost() && !vol.HasMove(c.Index) {
			counts[c.Agent]++
		}
	}
	for _, m := range vol.moves {
		if m.Reverting && m.Secondary != nil {
			counts[m.Secondary.Agent]++
		} else if m.Active() {
			counts[m.Agent]++
		}
	}
}

// PlanSeparation returns a machine to which StartMove would take a replica, without any other replica of its set.
func (cat *Catalog) PlanSeparation(
	now time.Time, vol *Volume, index int, machines []placement.Machine,
) (placement.Node, bool) {
	all := withCompanions(volumeRef{vol, index})
	for _, companion := range all[1:] {
		if slices.Contains(vol.replicaSet(), companion.vol.id) || cat.checkMovable(companion) != nil {
			return placement.Node{}, false
		}
	}

	r := MoveRequest{Kind: Relocation}
	for _, r.Agent = range cat.candidateAgents(r, all, machines) {
		if plans, err := cat.planTogether(now, r, all, 1, machines); err == nil {
			return plans[0].target, true
		}
	}
	return placement.Node{}, false
}

// chooseTarget returns the requested node if it is suitable. Without a request, a restore prefers the instance's node.
// The choice among other nodes is by targetRank.
func (mv *mover) chooseTarget(
	now time.Time, vol *Volume, index int, r MoveRequest, machines []placement.Machine,
) (best placement.Node, err error) {
	own := cmp.Or(vol.liveAt(index), &Copy{})
	if r.Kind == Relocation && r.Agent == own.Agent {
		return best, invalid("/to", "instance %d of %s is already on %s", index, vol.id, own.Host)
	}
	elsewhere := vol.moveRequest(index, "-")
	replicas := countReplicasOfVolumes([]volumeRef{{vol, index}})
	var bestRank targetRank
	why, eligible := "no such node runs tasks", false
	leaves := r.Kind == Relocation || (r.Unavailable != "" && r.Agent == "")
	var standbys map[string]*Copy
	if r.Kind == Relocation {
		standbys = vol.standbysForMove(vol.liveAt(index))
	}
	for _, m := range machines {
		node, request := m.Node(), elsewhere
		if (r.Agent != "" && node.Agent != r.Agent) || (leaves && node.Agent == own.Agent) {
			continue
		}
		if node.Agent == own.Agent {
			request = vol.moveRequest(index, own.Agent)
		}
		problem, standby := m.UnsuitableReason(now, request), standbys[node.Agent]
		if standby != nil && vol.group == nil {
			problem = m.UnsuitableReasonWith(now, request, standby.ID())
		}
		rank := targetRank{replicas: replicas[node.Agent], hasStandby: standby != nil, freeCPUs: m.FreeCPUs()}
		switch {
		case problem != "":
			if allowed := m.UnmetConstraint(request) == ""; allowed || !eligible { // prefer a node that could be used
				why, eligible = node.Host+": "+problem, allowed
			}
		case node.Agent == own.Agent:
			return node, nil
		case best.Agent == "" || rank.isBetterThan(bestRank):
			best, bestRank = node, rank
		}
	}
	switch {
	case best.Agent != "":
		return best, nil
	case r.Kind == Restore && vol.group == nil && own.hasIndex() && !own.IsLost():
		why += ". A restore keeps the current volumes. To make room, lower persistent.size, or wipe another volume"
		if !vol.latest().IsGlobal() {
			why += ", or scale the service to 0 and wipe its own"
		}
	case r.Agent == "" && len(machines) < 2:
		why = "there is no other node"
	}
	if slices.ContainsFunc(vol.moves, func(m *Move) bool { return m.Secondary != nil && !m.Active() }) {
		why += ". Retained volumes take space until you delete them: see `muster volume show " + vol.id + "`"
	}
	return best, invalid("/to", "cannot place the new volumes of instance %d of %s: %s", index, vol.id, why)
}
