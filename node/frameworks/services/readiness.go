package services

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/protection"
)

// A standby copy is ready if a recovery from it would work: its content is verified, another node may run the instance,
// and that node has the image. The copy of a global service needs no such node, because it is for the machine that
// replaces the lost one.

// Readiness tells whether an instance could continue from a complete standby copy.
type Readiness struct {
	Service, Copy string // Copy is an instance ID
	Index         int
	Obstacle      string        // "" if the copy is ready
	Remedy        string        // "" if the obstacle goes away by itself, or is another problem's
	Grace         time.Duration // for how long the obstacle is normal
	GlobalHost    string        // the instance's node, if the service is global

	Verified time.Time     // when the content was last checked
	Frozen   time.Duration // for how long the last pass froze the instance
	Repaired time.Time     // see protection.Standby
	Host     string        // of the copy
}

// Readiness returns the readiness of each complete standby copy, by service.
func (s *Scheduler) Readiness() (all []Readiness) {
	s.resetLiveness()
	s.refreshAgents()
	for _, id := range slices.Sorted(maps.Keys(s.standbys.watched)) {
		sv := s.services[id]
		if sv == nil || !sv.wantsStandby() {
			continue
		}
		for _, copyID := range slices.Sorted(maps.Keys(sv.copies.byID)) {
			if c := sv.copies.byID[copyID]; c.Complete() && sv.sourceOf(c) != nil {
				all = append(all, s.images.readinessOf(sv, c))
			}
		}
	}
	return all
}

func (im *images) readinessOf(sv *Service, c *protection.Standby) Readiness {
	i := sv.sourceOf(c)
	r := Readiness{Service: sv.id, Copy: c.Copy.ID(), Index: i.Index, Verified: c.Condition.Verified, Frozen: c.Frozen}
	r.Repaired, r.Host = c.Repaired, c.Copy.Host
	_, known := im.agentTable.byID[c.Copy.Agent]
	facts := protection.Circumstances{
		Name: CopyID(r.Copy), Responds: known && im.responds(c.Copy.Agent), SourceLost: i.Lost,
		Interval: sv.App.Standby.Interval(), Unmatched: sv.unmatchedVolume(i, c),
	}
	if sv.App.IsGlobal() {
		r.GlobalHost = i.Host
	} else if !i.Spare {
		facts.ToStart.Reason, facts.ToStart.Remedy = im.obstacleToRecovery(sv, i, c)
	}
	o := c.Readiness(facts)
	r.Obstacle, r.Remedy, r.Grace = o.Reason, o.Remedy, o.Grace
	return r
}

// obstacleToRecovery returns why no other node could start an instance immediately, or two empty strings.
func (im *images) obstacleToRecovery(sv *Service, i *Instance, c *protection.Standby) (obstacle, remedy string) {
	target, permitted := sv.chooseRecoveryNode(i, c.Copy.Agent)
	switch {
	case !permitted:
		return "no node but " + i.Host + " may run the instance", sv.allowAnotherNode()
	case target == nil:
		return "the other nodes that may run the instance are down or out of service",
			"start or reactivate one of them; see `muster node list`"
	case !im.pulling:
		return "", ""
	}
	for _, u := range sv.usersAt(i) {
		if user := u.service; user != nil && user.Active != nil && user.Active.Instances > 0 {
			if obstacle, remedy = user.missingImage(target); obstacle != "" {
				return obstacle, remedy
			}
		}
	}
	return sv.missingImage(target)
}

// missingImage is the part of obstacleToRecovery for the images of one service.
func (sv *Service) missingImage(target *placement.Node) (obstacle, remedy string) {
	switch p := sv.advancePulls[target.Agent]; {
	case len(sv.advanceTasks()) == 0:
	case p != nil && p.definition == sv.advanceDefinition() && p.failure != "":
		return fmt.Sprintf("%s has failed to pull the image: %s", target.Host, p.failure),
			"make the image available to that node; the pull is retried every minute"
	case p == nil || p.definition != sv.advanceDefinition() || !p.pulled:
		return target.Host + " is pulling the image", ""
	}
	return "", ""
}

// chooseRecoveryNode returns the node on which an instance would continue without its own, or nil if none is available.
// It prefers the given agent. permitted tells whether the pools and constraints allow any other node.
func (sv *Service) chooseRecoveryNode(i *Instance, preferred string) (_ *placement.Node, permitted bool) {
	if sv.Active == nil {
		return nil, true
	}
	sv.refreshAgents()
	request := sv.moveRequest(i.Index, "-")
	usable := func(m member) bool {
		allowed := m.Agent != i.Agent && request.ExclusionReason(m.Node) == ""
		permitted = permitted || allowed
		return allowed && m.state == agentActive && sv.responds(m.Agent)
	}
	if m, known := sv.agentTable.byID[preferred]; known && usable(m) {
		return m.Node, true
	}
	for _, m := range sv.agentTable.list() {
		if usable(m) {
			return m.Node, true
		}
	}
	return nil, permitted
}

// allowAnotherNode is the remedy for an instance that only its own node may run. Its commands do not wait for the
// instance, whose node may be down.
func (sv *Service) allowAnotherNode() string {
	if sv.volume != nil {
		return "allow another node in the constraints and pools of all services and jobs that mount it, and move " +
			"their data out of host paths"
	}
	if name := sv.App.ComposeName(); name != "" {
		return "allow another node in the placement constraints and pools of the service " + name +
			", and run `muster compose up --detach`"
	}
	return "allow another node in its constraints and pools, and run `muster service run FILE --wait=false`"
}

// StandbyWarning returns why the standby copies of a definition, which may be nil, could not be made or used on the
// current nodes, or "". The text fits a Warning header.
func (s *Scheduler) StandbyWarning(a *definition.App) string {
	if a == nil || a.Standby == nil || (a.Instances == 0 && !a.IsGlobal()) {
		return ""
	}
	s.refreshAgents()
	a = a.FollowingVolumes(true)
	nodes, excluded, matches := s.agentTable.list(), protection.StandbyExclusion(a), placement.Matcher(a)
	holders := slices.DeleteFunc(slices.Clone(nodes), func(m member) bool { return excluded(m.Node) != "" })
	runners := slices.DeleteFunc(nodes, func(m member) bool { return !matches(m.Node) })
	switch {
	case len(holders) == 0, len(holders) == 1 && len(runners) == 1 && holders[0].Agent == runners[0].Agent:
		return a.ID + " gets no standby copy, because no second node may hold one: " +
			"add a node, or select one with standby.pools and standby.constraints"
	case !a.IsGlobal() && !s.hasSpareNode(a, runners):
		return a.ID + " could not recover from its standby copy, because no other node may run it: " +
			"allow one in its constraints and pools, or plan to use `muster node replace`"
	}
	return ""
}

// hasSpareNode reports whether the last instance of a definition has a choice of nodes.
func (s *state) hasSpareNode(a *definition.App, nodes []member) bool {
	r := &placement.Request{App: a, Nodes: s.agents}
	allowed := func(m member) bool { return r.ExclusionReason(m.Node) == "" }
	for range min(a.Instances-1, len(nodes)) { // further instances would repeat the pattern
		if at := slices.IndexFunc(nodes, allowed); at >= 0 {
			r.Add(nodes[at].Agent, nodes[at].ConstraintValues(a.Constraints))
		}
	}
	first := slices.IndexFunc(nodes, allowed)
	return first >= 0 && slices.ContainsFunc(nodes[first+1:], allowed)
}
