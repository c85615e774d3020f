package browse

import (
	"iter"
	"strings"
	"time"

	"muster/node/problems"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/view"
)

// Observe stores the nodes, frameworks, tasks and roles in a snapshot, in the states that the web UI's lists show.
func Observe(v *view.View, members []Member, into *problems.Snapshot) {
	c := &cluster{View: v, now: time.Now(), members: members, away: silentAgents(members), pause: func() {}}
	c.observe(into)
	if into.Roles = nil; len(v.Quota().GetConfigs()) == 0 {
		return // Roles adds up the resources of all agents
	}
	for _, r := range v.Roles() {
		role := problems.Role{Name: r.Name}
		role.Quota.Unmet = map[string]float64{}
		for name, amount := range r.Unmet.All {
			role.Quota.Unmet[name] = float64(amount) / resource.Milli
		}
		into.Roles = append(into.Roles, role)
	}
}

func (c *cluster) observe(s *problems.Snapshot) {
	s.Nodes, s.Frameworks, s.Tasks = make([]problems.Node, 0, len(c.members)), nil, nil
	nodes := c.nodes()
	misplaced := c.tasksOutsidePools(nodes)
	placements := c.placements()
	for _, r := range nodes {
		n := problems.Node{
			Peer: r.Peer, Agent: r.Agent, Name: r.Name, Role: r.Role, Zone: r.Zone, Version: r.Version, State: r.State,
			Fault: r.Ill, PublicAddress: r.Public, Pool: r.Pool, Misplaced: misplaced[r.Agent],
			Suspended: r.suspended, LogLost: r.logLost, Rejects: r.rejects, Placement: placements[r.Peer],
			DrainDue: r.drainDue,
		}
		if r.Agent == "" || c.away[r.Agent] { // otherwise Since is when the daemon started
			n.Since = problems.UnixTime(r.Since)
		}
		s.Nodes = append(s.Nodes, n)
	}
	for _, r := range c.frameworks() {
		if r.Principal != acl.BuiltInPrincipal {
			s.Frameworks = append(s.Frameworks, problems.Framework{
				ID: r.ID, Name: r.Name, State: r.State, Since: problems.UnixTime(r.Since), Tasks: r.Tasks,
				Failover: r.Failover, Group: acl.GroupOf(c.Framework(r.ID).GetFrameworkInfo()),
			})
		}
	}
	for _, f := range append(c.CompletedFrameworks(), c.Frameworks()...) {
		// The schedulers of services and jobs know better whether a failed task still matters.
		if info := f.GetFrameworkInfo(); info.GetPrincipal() != acl.BuiltInPrincipal {
			c.observeTasks(info.GetId().GetValue(), acl.GroupOf(info), s)
		}
	}
}

// placements returns the members' placements by peer ID.
func (c *cluster) placements() map[string]problems.Placement {
	sites := c.sites()
	all := make(map[string]problems.Placement, len(c.members))
	for _, m := range c.members {
		p := problems.Placement{Relayed: m.Relayed, ServesClients: m.ServesClients, CannotVote: m.Fault != ""}
		if !strings.HasPrefix(m.Site, ZoneSite) {
			p.LAN, p.LANName = m.Site, sites[m.Site].Name
		}
		all[m.Peer] = p
	}
	return all
}

func (c *cluster) observeTasks(id, group string, s *problems.Snapshot) {
	for _, runs := range []iter.Seq[[]*mesos.Task]{c.TaskRuns(id), c.UnreachableTaskRuns(id), c.CompletedTaskRuns(id)} {
		for run := range runs {
			for _, t := range run {
				if e := entryOf(t); e.plain != "running" && e.plain != "finished" && e.plain != "killed" {
					s.Tasks = append(s.Tasks, problems.Task{
						ID: e.id, Framework: id, State: e.plain, Why: truncate(e.last().GetMessage()),
						Since: problems.UnixTime(e.since), Group: group,
					})
				}
			}
			c.pause()
		}
	}
}
