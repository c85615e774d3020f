package storage

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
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
	Repaired time.Time     // see passRecord
	Host     string        // of the copy
}

// Readiness returns the readiness of each complete standby copy, by service.
func (cat *Catalog) Readiness() (all []Readiness) {
	cat.agents.ResetLiveness()
	cat.agents.Refresh()
	for _, id := range slices.Sorted(maps.Keys(cat.standbys.watched)) {
		vol := cat.volumes[id]
		if vol == nil || !vol.wantsStandby() {
			continue
		}
		for _, copyID := range slices.Sorted(maps.Keys(vol.passive)) {
			if c := vol.passive[copyID]; c.Complete() && vol.sourceOf(c) != nil {
				all = append(all, cat.readinessOf(vol, c))
			}
		}
	}
	return all
}

func (cat *core) readinessOf(vol *Volume, c *Copy) Readiness {
	live := vol.sourceOf(c)
	r := Readiness{Service: vol.id, Copy: c.ID(), Index: live.Index, Verified: c.Condition.Verified, Frozen: c.Frozen}
	r.Repaired, r.Host = c.Repaired, c.Host
	_, known := cat.agents.ByID[c.Agent]
	facts := Circumstances{
		Name: CopyID(r.Copy), Responds: known && cat.agents.Responds(c.Agent), SourceLost: live.IsLost(),
		Interval: vol.latest().Standby.Interval(), Unmatched: vol.unmatchedVolume(live, c),
	}
	if vol.latest().IsGlobal() {
		r.GlobalHost = live.Host
	} else if !live.isSpare() {
		facts.ToStart.Reason, facts.ToStart.Remedy = cat.obstacleToRecovery(vol, live, c)
	}
	o := c.Readiness(facts)
	r.Obstacle = o.Reason
	r.Remedy = o.Remedy
	r.Grace = o.Grace
	return r
}

// obstacleToRecovery returns why no other node could start an instance immediately, or two empty strings.
func (cat *core) obstacleToRecovery(vol *Volume, live *Copy, c *Copy) (obstacle, remedy string) {
	target, permitted := vol.chooseRecoveryNode(live, c.Agent)
	switch {
	case !permitted:
		return "no node but " + live.Host + " may run the instance", vol.allowAnotherNode()
	case target == nil:
		return "the other nodes that may run the instance are down or out of service",
			"start or reactivate one of them; see `muster node list`"
	}
	for _, u := range vol.usersAt(live) {
		if user := u.service; user != nil && user.active() != nil && user.active().Instances > 0 {
			if obstacle, remedy = cat.scheduler.MissingImage(user.id, target); obstacle != "" {
				return obstacle, remedy
			}
		}
	}
	return cat.scheduler.MissingImage(vol.id, target)
}

// chooseRecoveryNode returns the node on which an instance would continue without its own, or nil if none is available.
// It prefers the given agent. permitted tells whether the pools and constraints allow any other node.
func (vol *Volume) chooseRecoveryNode(live *Copy, preferred string) (_ *placement.Node, permitted bool) {
	if vol.active() == nil {
		return nil, true
	}
	vol.agents.Refresh()
	request := vol.moveRequest(live.Index, "-")
	usable := func(m agents.Member) bool {
		allowed := m.Agent != live.Agent && request.ExclusionReason(m.Node) == ""
		permitted = permitted || allowed
		return allowed && m.State == agents.Active && vol.agents.Responds(m.Agent)
	}
	if m, known := vol.agents.ByID[preferred]; known && usable(m) {
		return m.Node, true
	}
	for _, m := range vol.agents.List() {
		if usable(m) {
			return m.Node, true
		}
	}
	return nil, permitted
}

// allowAnotherNode is the remedy for an instance that only its own node may run. Its commands do not wait for the
// instance, whose node may be down.
func (vol *Volume) allowAnotherNode() string {
	if claim := vol.claim(); claim != nil {
		return "make another node available to the Kubernetes cluster " + claim.Cluster
	}
	if vol.group != nil {
		return "allow another node in the constraints and pools of all services and jobs that mount it, and move " +
			"their data out of host paths"
	}
	if name := vol.latest().ComposeName(); name != "" {
		return "allow another node in the placement constraints and pools of the service " + name +
			", and run `muster compose up --detach`"
	}
	return "allow another node in its constraints and pools, and run `muster service run FILE --wait=false`"
}

// StandbyWarning returns why the standby copies of a definition, which may be nil, could not be made or used on the
// current nodes, or "". The text fits a Warning header.
func (cat *Catalog) StandbyWarning(a *definition.App) string {
	if a == nil || a.Standby == nil || (a.Instances == 0 && !a.IsGlobal()) {
		return ""
	}
	cat.agents.Refresh()
	a = a.FollowingVolumes(true)
	nodes := cat.agents.List()
	excluded := StandbyExclusion(a)
	matches := placement.Matcher(a)
	holders := slices.DeleteFunc(slices.Clone(nodes), func(m agents.Member) bool { return excluded(m.Node) != "" })
	runners := slices.DeleteFunc(nodes, func(m agents.Member) bool { return !matches(m.Node) })
	switch {
	case len(holders) == 0, len(holders) == 1 && len(runners) == 1 && holders[0].Agent == runners[0].Agent:
		return a.ID + " gets no standby copy, because no second node may hold one: " +
			"add a node, or select one with standby.pools and standby.constraints"
	case !a.IsGlobal() && !cat.hasSpareNode(a, runners):
		return a.ID + " could not recover from its standby copy, because no other node may run it: " +
			"allow one in its constraints and pools, or plan to use `muster node replace`"
	}
	return ""
}

// hasSpareNode reports whether the last instance of a definition has a choice of nodes.
func (cat *core) hasSpareNode(a *definition.App, nodes []agents.Member) bool {
	byAgent := map[string]*placement.Node{}
	for _, m := range nodes {
		byAgent[m.Agent] = m.Node
	}
	r := &placement.Request{App: a, Nodes: byAgent}
	allowed := func(m agents.Member) bool { return r.ExclusionReason(m.Node) == "" }
	for range min(a.Instances-1, len(nodes)) { // further instances would repeat the pattern
		if at := slices.IndexFunc(nodes, allowed); at >= 0 {
			r.Add(nodes[at].Agent, nodes[at].ConstraintValues(a.Constraints))
		}
	}
	first := slices.IndexFunc(nodes, allowed)
	return first >= 0 && slices.ContainsFunc(nodes[first+1:], allowed)
}

// Obstacle is what would keep a recovery from working. The zero value means that the copy is ready.
type Obstacle struct {
	Reason string
	Remedy string        // "" if the obstacle goes away by itself, or is another problem's
	Grace  time.Duration // for how long the obstacle is normal
}

// Circumstances are the facts outside a standby copy on which its readiness depends.
type Circumstances struct {
	Name       string   // by which users name the copy
	Responds   bool     // the copy's node does
	SourceLost bool     // the report of the loss has the remedy
	ToStart    Obstacle // why no other node could start the instance immediately
	Unmatched  string   // a volume with a common writer that has no copy of the same instant, or ""
	Interval   time.Duration
}

// Readiness returns the most serious obstacle to a recovery from a complete copy.
func (c *Copy) Readiness(now Circumstances) Obstacle {
	o := now.ToStart
	damaged := c.Condition.Damage != ""
	switch {
	case !now.Responds:
		o = Obstacle{Reason: c.Host + " does not respond"}
	case damaged:
		o.Reason = "its content on " + c.Host + " is damaged: " + c.Condition.Damage
		o.Remedy = "check that node's disk; the next pass repairs the copy, and until then use a backup instead"
	case now.Unmatched != "" && o.Remedy == "":
		o.Reason, o.Grace = now.Unmatched+" has the same writer, but no copy of the same instant", 2*now.Interval
		o.Remedy = "wait for the next pass, which needs the standby copies of both on one node; see `muster volume show " +
			now.Unmatched + "`"
	case c.Condition.Verified.IsZero() && o.Remedy == "":
		o.Reason, o.Grace = "its content has not been verified", 2*now.Interval
		o.Remedy = "run `muster volume verify " + now.Name + "`"
	}
	if now.SourceLost && !damaged {
		o.Remedy = ""
	}
	return o
}

// recoveryAgents returns the agents on which a service's instances would continue from their standby copies.
func (vol *Volume) recoveryAgents() map[string]bool {
	agents := map[string]bool{}
	if !vol.wantsStandby() || vol.latest().IsGlobal() {
		return agents
	}
	for _, c := range vol.passive {
		if live := vol.sourceOf(c); live != nil && !live.isSpare() {
			if target, _ := vol.chooseRecoveryNode(live, c.Agent); target != nil {
				agents[target.Agent] = true
			}
		}
	}
	return agents
}

// RecoveryAgents returns the agents that would run each service after a recovery from a standby copy, by its ID. Those
// that would run the jobs of a group volume have the volume's ID.
func (cat *Catalog) RecoveryAgents() map[string]map[string]bool {
	all := map[string]map[string]bool{}
	for id := range cat.standbys.watched {
		vol := cat.volumes[id]
		if vol == nil {
			continue
		}
		ids := []string{id}
		for _, u := range vol.users() {
			if u.service != nil && u.service.active() != nil && u.service.active().Instances > 0 {
				ids = append(ids, u.service.id)
			}
		}
		for agent := range vol.recoveryAgents() {
			for _, id := range ids {
				wanted := all[id]
				setKey(&wanted, agent, true)
				all[id] = wanted
			}
		}
	}
	return all
}

// JobImages returns the images of the jobs that mount a group volume, apart from those whose credentials only the job
// may read.
func (cat *Catalog) JobImages(id string) (tasks []*mesos.TaskInfo) {
	for _, u := range cat.volumeIndex.users[id] {
		if u.service == nil && u.app.Image() != "" && u.app.Container.Docker.PullConfig == nil {
			tasks = append(tasks, placement.ImageTasks(u.app)...)
		}
	}
	return tasks
}

// SharesOneCopy reports whether a group volume is tracked, and all its users have to run on one node.
func (cat *Catalog) SharesOneCopy(id string) bool {
	vol := cat.volumeIndex.tracked[id]
	return vol != nil && vol.bindsUsers()
}
