package services

import (
	"fmt"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
)

// An instance whose volumes are lost stays dormant and keeps its index. That applies to every protected volume, to every
// instance on a node that an admin replaces, and on any node if the setting lost_volumes is "wait". Otherwise, and for a
// self-replicating service without protection, the index starts empty.

// replacementOf looks up the replacement of an instance's node. See placement.Members.
func (s *state) replacementOf(i *Instance) (successor string, declared bool) {
	if i.Agent == instance.UnknownAgent {
		return "", false
	}
	return s.policy.Replacement(i.Agent, i.Host)
}

// successorOf returns the agent that has replaced an instance's node, or "".
func (s *state) successorOf(i *Instance) string {
	successor, _ := s.replacementOf(i)
	return successor
}

// waitsIfLost reports whether an instance must not start empty once its node is gone.
func (sv *Service) waitsIfLost(i *Instance) bool {
	_, declared := sv.replacementOf(i)
	return sv.volume.IsProtected() || sv.protectsVolumes() || (declared && !sv.selfReplicating())
}

// abandon handles an instance with volumes whose agent was declared gone.
func (sv *Service) abandon(i *Instance) {
	if startsEmpty := sv.volume.ObserveGone(i, sv.waitsIfLost(i)); startsEmpty {
		sv.expectEmptyStart(i)
	}
}

// awaitsRestore reports whether a dormant instance must not start because its volumes are lost. It starts the restore
// if the definition asks for that.
func (p placer) awaitsRestore(i *Instance) bool {
	if !p.isLost(i) || p.batch.OfferWithReservation(i.ID(), i.Agent) != nil && !p.volume.HasMove(i.Index) {
		return false
	}
	if p.volume.RestoresByItself(i, p.successorOf(i) != "") {
		r := p.volume.RestoreRequest(i)
		r.Refusals, r.MaxRefusals, r.Since, r.HomeRegion = p.refusals, minRefusalsPerService, p.since, p.policy.HomeRegion
		if o := p.batch.Choose(r); o != nil {
			p.volume.RestoreLost(p.now, i, o, p.batch)
		}
	}
	return true
}

// predecessors returns the instances of a global service whose awaited volumes are on missing nodes, by host name. A
// new node with such a name is that machine's replacement.
func (sv *Service) predecessors() map[string]*Instance { return sv.onMissingNodes(true) }

func (sv *Service) onMissingNodes(awaited bool) map[string]*Instance {
	if sv.Active == nil || !sv.Active.IsResident() {
		return nil
	}
	found := map[string]*Instance{}
	for _, i := range sv.instancesInScope() {
		m, known := sv.agentTable.ByID[i.Agent]
		missing := sv.isLost(i) || i.Resident() && (!known || m.State == agents.Unreachable)
		if missing && awaited == (sv.isLost(i) || sv.waitsIfLost(i)) {
			// An attach leaves a spare behind.
			if other := found[i.Host]; other == nil ||
				sv.volume.StatusOf(i).Generation >= sv.volume.StatusOf(other).Generation {
				found[i.Host] = i
			}
		}
	}
	return found
}

// holdReplacement records why a global service does not start on the node that replaces the one of instance i. It
// starts the restore if the definition asks for that.
func (p placer) holdReplacement(i *Instance, o *placement.Offer) {
	if p.volume.RestoresByItself(i, p.successorOf(i) == o.Node.Agent) {
		p.volume.RestoreLost(p.now, i, o, p.batch)
	}
	text := p.volume.DescribeLoss(i)
	if !p.isLost(i) {
		text = fmt.Sprintf("instance %d has its volume on an earlier node of this name: if that is lost, "+
			"have an admin run `muster node gone %s`", i.Index, i.Agent)
		p.track(i, i.TaskIDs()) // the task of a spare instance is not polled otherwise
	}
	p.refuse(p.now, o.Node.Agent, o.Node.Host, text)
}
