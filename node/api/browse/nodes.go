package browse

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"muster/node/api/listing"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
)

// nodeRow is one row of the web UI's node list. It describes a node, an agent, or both.
type nodeRow struct {
	suspended string // see Member
	logLost   bool

	Peer      string   `json:"peer,omitempty"`
	Name      string   `json:"name"`
	Hostname  string   `json:"hostname,omitempty"`
	Agent     string   `json:"agent,omitempty"`
	Role      string   `json:"role,omitempty"` // the node's role, such as leader or voter
	State     string   `json:"state"`
	Ill       string   `json:"ill,omitempty"` // describes a problem on a node that is otherwise running
	Self      bool     `json:"self,omitempty"`
	Zone      string   `json:"zone,omitempty"`
	Pool      string   `json:"pool,omitempty"`
	Labels    []string `json:"labels,omitempty"` // KEY=VALUE
	Version   string   `json:"version,omitempty"`
	Address   string   `json:"address,omitempty"`
	Site      string   `json:"site,omitempty"`
	SiteName  string   `json:"site_name,omitempty"`
	NAT       bool     `json:"nat,omitempty"`
	Public    string   `json:"public_address,omitempty"`
	Ingress   bool     `json:"ingress,omitempty"`
	Since     float64  `json:"since,omitempty"` // when the node entered its current state, in Unix seconds
	Tasks     int      `json:"tasks"`
	Total     *amounts `json:"total,omitempty"`
	Allocated *amounts `json:"allocated,omitempty"`
	Offered   *amounts `json:"offered,omitempty"`
}

// States of nodes. A node that is draining, drained or deactivated is still running.
const (
	up          = "up"
	silent      = "silent"      // other nodes cannot reach the node
	unreachable = "unreachable" // the leader has marked its agent unreachable
	draining    = "draining"
	drained     = "drained"
	deactivated = "deactivated"
)

// nodes returns all nodes, keyed by agent ID, or by peer ID if they have no agent.
func (c *cluster) nodes() map[string]*nodeRow {
	all := map[string]*nodeRow{}
	for _, m := range c.members {
		row := &nodeRow{
			Peer: m.Peer, Name: m.Name, Hostname: m.Hostname, Agent: m.AgentID, Role: m.Role, State: up, Self: m.Self, Zone: m.Zone, Version: m.Version,
			Address: m.Address, Since: float64(m.Started.Unix()), Ill: cmp.Or(m.Suspended, m.Fault, m.RejectReason),
			Site: m.Site, NAT: m.NAT, Public: m.PublicAddress, Ingress: m.Ingress, suspended: m.Suspended, logLost: m.LogLost,
		}
		if !m.Alive {
			row.State, row.Since, row.suspended = silent, m.silentSince(), ""
		}
		all[cmp.Or(m.AgentID, m.Peer)] = row
	}
	row := func(id string) *nodeRow {
		if all[id] == nil {
			all[id] = &nodeRow{Name: id, Agent: id, State: up}
		}
		return all[id]
	}
	for run := range c.AgentRuns() {
		for _, a := range run {
			row(a.GetAgentInfo().GetId().GetValue()).describe(a)
		}
		c.pause()
	}
	for _, a := range c.RecoveredAgents() {
		r := row(a.GetId().GetValue())
		total := amountsOf(a.GetResources())
		r.Hostname, r.Name, r.Total = a.GetHostname(), nameOf(r, a.GetHostname()), &total
		r.describePlacement(a)
		if r.State == up {
			r.State = awaited
		}
	}
	for _, id := range c.UnreachableAgents() {
		if r := row(id); r.State == up {
			r.State = unreachable
		}
	}
	return all
}

func nameOf(r *nodeRow, hostname string) string {
	if r.Name == r.Agent {
		return cmp.Or(hostname, r.Name)
	}
	return r.Name
}

// describe fills in the leader's information about the node's agent.
func (r *nodeRow) describe(a *master.Response_GetAgents_Agent) {
	total, allocated := machineAmountsOf(a.GetTotalResources()), machineAmountsOf(a.GetAllocatedResources())
	offered := machineAmountsOf(a.GetOfferedResources())
	r.Total, r.Allocated, r.Offered = &total, &allocated, &offered
	r.Hostname = a.GetAgentInfo().GetHostname()
	r.Name = nameOf(r, r.Hostname)
	r.describePlacement(a.GetAgentInfo())
	r.Ill = cmp.Or(r.Ill, strings.Join(a.GetWithheld(), "; "))
	if r.Since == 0 {
		r.Since = seconds(cmp.Or(a.GetReregisteredTime(), a.GetRegisteredTime()))
	}
	if r.State != up {
		return
	}
	switch {
	case a.GetDrainInfo().GetState() == mesos.DrainState_DRAINING:
		r.State = draining
	case a.GetDrainInfo().GetState() == mesos.DrainState_DRAINED:
		r.State = drained
	case a.GetDeactivated():
		r.State = deactivated
	case !a.GetActive() && len(a.GetWithheld()) == 0: // a full disk also makes an agent inactive
		r.State = silent
	}
}

func (c *cluster) listNodes(q listing.Query) (any, error) {
	rows, err := listing.NewTopRows(q, map[string]listing.SortKey[*nodeRow]{
		"name":      {Text: func(r *nodeRow) string { return r.Name }},
		"state":     {Text: func(r *nodeRow) string { return r.State }},
		"role":      {Text: func(r *nodeRow) string { return r.Role }},
		"zone":      {Text: func(r *nodeRow) string { return r.Zone }},
		"pool":      {Text: func(r *nodeRow) string { return r.Pool }},
		"site":      {Text: func(r *nodeRow) string { return r.SiteName }},
		"version":   {Text: func(r *nodeRow) string { return r.Version }},
		"since":     {Number: func(r *nodeRow) float64 { return r.Since }},
		"tasks":     {Number: func(r *nodeRow) float64 { return float64(r.Tasks) }},
		"cpus":      {Number: func(r *nodeRow) float64 { return share(r, func(a *amounts) float64 { return a.CPUs }) }},
		"mem":       {Number: func(r *nodeRow) float64 { return share(r, func(a *amounts) float64 { return a.Mem }) }},
		"total":     {Number: func(r *nodeRow) float64 { return or(r.Total).CPUs }},
		"total_mem": {Number: func(r *nodeRow) float64 { return or(r.Total).Mem }},
	}, "name")
	if err != nil {
		return nil, err
	}
	all := c.nodes()
	c.tasks(func(e *entry) {
		if !e.terminal {
			if r := all[e.agent]; r != nil {
				r.Tasks++
			}
		}
	})
	sites := c.sites()
	l, states := &listing.List{Total: len(all), States: map[string]int{}}, q.Filter("state")
	for _, id := range slices.Sorted(maps.Keys(all)) {
		r := all[id]
		if site := sites[r.Site]; site != nil {
			r.SiteName = site.Name
		}
		if q.Get("id") != "" && q.Get("id") != r.Agent && q.Get("id") != r.Peer ||
			q.Get("site") != "" && q.Get("site") != r.Site ||
			!q.Matches(r.Name, r.Hostname, r.Agent, r.Peer, r.Zone, r.Pool, r.Role, r.Address, r.SiteName) {
			continue
		}
		l.States[r.State]++
		if states.Matches(r.State) {
			l.Matched++
			rows.Add(r)
		}
	}
	page := rows.Page(q)
	for _, r := range page {
		for _, a := range []*amounts{r.Total, r.Allocated, r.Offered} {
			if a != nil {
				*a = a.rounded()
			}
		}
	}
	return listing.Encode(l, q, page)
}

func or(a *amounts) amounts {
	if a == nil {
		return amounts{}
	}
	return *a
}

// share returns the allocated fraction of one resource.
func share(r *nodeRow, of func(*amounts) float64) float64 {
	if r.Total == nil || of(r.Total) == 0 || r.Allocated == nil {
		return 0
	}
	return of(r.Allocated) / of(r.Total)
}
