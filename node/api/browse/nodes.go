package browse

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"muster/node/api/listing"
	"muster/node/api/nodetable"
	"muster/offers/mesos/master"
)

// nodeRow is one row of the web UI's node list. It describes a node, an agent, or both.
type nodeRow struct {
	nodetable.Row

	suspended string // see Member
	logLost   bool
	rejects   bool
	lastSeen  time.Time
	drainDue  time.Time // see problems.Node

	Hostname  string   `json:"hostname,omitempty"`
	Ill       string   `json:"ill,omitempty"` // describes a problem on a node that is otherwise running
	Zone      string   `json:"zone,omitempty"`
	Address   string   `json:"address,omitempty"`
	NAT       bool     `json:"nat,omitempty"`
	Public    string   `json:"public_address,omitempty"`
	Ingress   bool     `json:"ingress,omitempty"`
	Since     float64  `json:"since,omitempty"` // when the node entered its current state, in Unix seconds
	Tasks     int      `json:"tasks"`
	Total     *amounts `json:"total,omitempty"`
	Allocated *amounts `json:"allocated,omitempty"`
	Offered   *amounts `json:"offered,omitempty"`
}

// States of nodes. A running node may also have one of those of nodetable.OutOfService.
const (
	up          = "up"
	silent      = "silent"      // other nodes cannot reach the node
	unreachable = "unreachable" // the leader has marked its agent unreachable
)

// nodes returns all nodes, keyed by agent ID, or by peer ID if they have no agent.
func (c *cluster) nodes() map[string]*nodeRow {
	all := map[string]*nodeRow{}
	for _, m := range c.members {
		row := &nodeRow{
			Row: nodetable.Row{
				Peer: m.Peer, Name: m.Name, Agent: m.AgentID, Role: m.Role, State: up, Version: m.Version, Site: m.Site,
			},
			Hostname: m.Hostname, Zone: m.Zone, lastSeen: m.LastSeen,
			Address: m.Address, Since: float64(m.Started.Unix()), Ill: cmp.Or(m.Suspended, m.Fault, m.RejectReason),
			NAT: m.NAT, Public: m.PublicAddress, Ingress: m.Ingress, suspended: m.Suspended, logLost: m.LogLost,
			rejects: m.RejectReason != "",
		}
		if !m.Alive {
			row.State, row.Since, row.suspended = silent, m.silentSince(), ""
		}
		all[cmp.Or(m.AgentID, m.Peer)] = row
	}
	row := func(id string) *nodeRow {
		if all[id] == nil {
			all[id] = &nodeRow{Name: cmp.Or(c.Hostname(id), id), Agent: id, State: up}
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
		r.Hostname, r.Total = a.GetHostname(), &total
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

// describe fills in the leader's information about the node's agent.
func (r *nodeRow) describe(a *master.Response_GetAgents_Agent) {
	total, allocated := machineAmountsOf(a.GetTotalResources()), machineAmountsOf(a.GetAllocatedResources())
	offered := machineAmountsOf(a.GetOfferedResources())
	r.Total, r.Allocated, r.Offered = &total, &allocated, &offered
	r.Hostname = a.GetAgentInfo().GetHostname()
	r.describePlacement(a.GetAgentInfo())
	r.Ill = cmp.Or(r.Ill, strings.Join(a.GetWithheld(), "; "))
	if r.Since == 0 {
		r.Since = seconds(cmp.Or(a.GetReregisteredTime(), a.GetRegisteredTime()))
	}
	r.OutOfService = nodetable.OutOfService(a.GetDrainInfo(), a.GetDeactivated())
	if r.State != up {
		return
	}
	if r.OutOfService == "" {
		if !a.GetActive() && len(a.GetWithheld()) == 0 { // a full disk also makes an agent inactive
			r.State = silent
		}
		return
	}

	start := a.GetEstimatedDrainStartTime()
	r.State = r.OutOfService
	r.Since = seconds(start) // the time of a deactivation is unknown
	if r.State == nodetable.Draining && start != nil {
		deadline := time.Duration(a.GetDrainInfo().GetConfig().GetDeadline().GetNanoseconds())
		r.drainDue = time.Unix(0, start.GetNanoseconds()).Add(deadline)
	}
}

var nodeColumns = map[string]listing.SortKey[*nodeRow]{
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

	"os":           {Text: func(r *nodeRow) string { return r.OS }},
	"disk":         {Number: func(r *nodeRow) float64 { return r.Disk.Percent() }},
	"health":       {Number: func(r *nodeRow) float64 { return float64(r.Health.Rank()) }},
	"last_contact": {Number: func(r *nodeRow) float64 { return float64(cmp.Or(r.LastContact, math.MaxInt64)) }},
}

// nodeRows returns all nodes in a stable order, with their task counts and site names.
func (c *cluster) nodeRows() []*nodeRow {
	all := c.nodes()
	c.tasks(func(e *entry) {
		if !e.terminal {
			if r := all[e.agent]; r != nil {
				r.Tasks++
			}
		}
	})
	sites := c.sites()
	rows := make([]*nodeRow, 0, len(all))
	for _, id := range slices.Sorted(maps.Keys(all)) {
		r := all[id]
		if site := sites[r.Site]; site != nil {
			r.SiteName = site.Name
		}
		rows = append(rows, r)
	}
	return rows
}

func (r *nodeRow) hasID(ids listing.Filter) bool { return ids.Matches(r.Agent) || ids.Matches(r.Peer) }

func (c *cluster) listNodes(q listing.Query) (any, error) {
	rows, err := listing.NewTopRows(q, nodeColumns, "name")
	if err != nil {
		return nil, err
	}
	all := c.nodeRows()
	l, states := &listing.List{Total: len(all), States: map[string]int{}}, q.Filter("state")
	ids := q.Filter("id")
	for _, r := range all {
		if !r.hasID(ids) || q.Get("site") != "" && q.Get("site") != r.Site ||
			!q.Matches(r.Name, r.Hostname, r.Agent, r.Peer, r.Zone, r.Pool, r.Role, r.Address, r.SiteName) {
			continue
		}
		l.States[r.State]++
		if states.Matches(r.State) {
			l.Matched++
			rows.Add(r)
		}
	}
	return encodeNodes(l, q, rows.Page(q))
}

func encodeNodes(l *listing.List, q listing.Query, page []*nodeRow) (*listing.List, error) {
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
