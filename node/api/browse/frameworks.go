package browse

import (
	"cmp"

	"muster/node/api/listing"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/resource"
	"muster/offers/view"
)

// frameworkRow is one row of the web UI's framework list.
type frameworkRow struct {
	ID        string   `json:"id"`
	Name      string   `json:"name"`
	State     string   `json:"state"` // connected, disconnected, inactive, awaited, completed
	Roles     []string `json:"roles"`
	Principal string   `json:"principal,omitempty"`
	User      string   `json:"user,omitempty"`
	Hostname  string   `json:"hostname,omitempty"`
	WebUI     string   `json:"webui,omitempty"`
	Failover  float64  `json:"failover_timeout,omitempty"` // seconds
	Since     float64  `json:"since,omitempty"`            // when the framework registered or was removed
	Tasks     int      `json:"tasks"`
	Offers    int      `json:"offers"`
	Allocated amounts  `json:"allocated"`
	Offered   amounts  `json:"offered"`
}

func frameworkState(f *master.Response_GetFrameworks_Framework) string {
	switch {
	case f.GetRecovered():
		return awaited
	case !f.GetConnected():
		return "disconnected"
	case !f.GetActive():
		return "inactive"
	}
	return "connected"
}

func rolesOf(info *mesos.FrameworkInfo) []string {
	if len(info.GetRoles()) > 0 {
		return info.GetRoles()
	}
	return []string{cmp.Or(info.GetRole(), "*")}
}

func rowOfFramework(f *master.Response_GetFrameworks_Framework, state string) *frameworkRow {
	info := f.GetFrameworkInfo()
	r := &frameworkRow{
		ID: info.GetId().GetValue(), Name: info.GetName(), State: state, Roles: rolesOf(info), Principal: info.GetPrincipal(), User: info.GetUser(),
		Hostname: info.GetHostname(), WebUI: info.GetWebuiUrl(), Failover: info.GetFailoverTimeout(),
		Since:     seconds(cmp.Or(f.GetReregisteredTime(), f.GetRegisteredTime())),
		Allocated: amountsOf(f.GetAllocatedResources()).rounded(), Offered: amountsOf(f.GetOfferedResources()).rounded(),
	}
	if f.GetUnregisteredTime() != nil && state != "connected" {
		r.Since = seconds(f.GetUnregisteredTime())
	}
	return r
}

// frameworks returns the registered frameworks, with counts of their tasks and offers.
func (c *cluster) frameworks() []*frameworkRow {
	rows := []*frameworkRow{}
	for _, f := range c.Frameworks() {
		r := rowOfFramework(f, frameworkState(f))
		for run := range c.TaskRuns(r.ID) {
			r.Tasks += len(run)
		}
		c.pause()
		rows = append(rows, r)
	}
	byID := map[string]*frameworkRow{}
	for _, r := range rows {
		byID[r.ID] = r
	}
	for run := range c.OfferRuns() {
		for _, o := range run {
			if r := byID[o.GetFrameworkId().GetValue()]; r != nil {
				r.Offers++
			}
		}
		c.pause()
	}
	return rows
}

func (c *cluster) listFrameworks(q listing.Query) (any, error) {
	rows, err := listing.NewTopRows(q, map[string]listing.SortKey[*frameworkRow]{
		"name":   {Text: func(r *frameworkRow) string { return r.Name }},
		"state":  {Text: func(r *frameworkRow) string { return r.State }},
		"role":   {Text: func(r *frameworkRow) string { return r.Roles[0] }},
		"since":  {Number: func(r *frameworkRow) float64 { return r.Since }},
		"tasks":  {Number: func(r *frameworkRow) float64 { return float64(r.Tasks) }},
		"offers": {Number: func(r *frameworkRow) float64 { return float64(r.Offers) }},
		"cpus":   {Number: func(r *frameworkRow) float64 { return r.Allocated.CPUs }},
		"mem":    {Number: func(r *frameworkRow) float64 { return r.Allocated.Mem }},
	}, "name")
	if err != nil {
		return nil, err
	}
	all := c.frameworks()
	for _, f := range c.CompletedFrameworks() {
		all = append(all, rowOfFramework(f, "completed"))
	}
	l, ids, states := &listing.List{Total: len(all), States: map[string]int{}}, q.Filter("id"), q.Filter("state")
	for _, r := range all {
		if !ids.Matches(r.ID) || q.Get("role") != "" && !anyWithin(q.Get("role"), r.Roles) || !q.Matches(append(r.Roles, r.ID, r.Name, r.Principal, r.Hostname)...) {
			continue
		}
		l.States[r.State]++
		if states.Matches(r.State) {
			l.Matched++
			rows.Add(r)
		}
	}
	return listing.Encode(l, q, rows.Page(q))
}

func anyWithin(above string, roles []string) bool {
	for _, r := range roles {
		if within(above, r) {
			return true
		}
	}
	return false
}

// roleRow describes a role, including its subroles.
type roleRow struct {
	Name       string             `json:"name"`
	Weight     float64            `json:"weight"`
	Share      float64            `json:"share"` // dominant share, from 0 to 1
	Frameworks int                `json:"frameworks"`
	Guarantee  map[string]float64 `json:"guarantee,omitempty"`
	Limit      map[string]float64 `json:"limit,omitempty"`
	Consumed   map[string]float64 `json:"consumed,omitempty"` // resources that count against the role's quota
	Allocated  map[string]float64 `json:"allocated,omitempty"`
	Offered    map[string]float64 `json:"offered,omitempty"`
	Reserved   map[string]float64 `json:"reserved,omitempty"`
}

func scalars(all func(yield func(name string, milli int64) bool)) map[string]float64 {
	out := map[string]float64{}
	for name, milli := range all {
		out[name] = float64(milli) / resource.Milli
	}
	return out
}

func rowOfRole(r *view.Role, total *resource.Quantities) *roleRow {
	return &roleRow{
		Name: r.Name, Weight: r.Weight, Share: r.Allocated.DominantShare(total), Frameworks: len(r.Frameworks), Guarantee: scalars(r.Guarantees.All), Limit: scalars(r.Limits.All),
		Consumed: scalars(r.Consumed.All), Allocated: scalars(r.Allocated.All), Offered: scalars(r.Offered.All), Reserved: scalars(r.Reserved.All),
	}
}

// listRoles lists the roles, omitting the roles and quotas that the caller may not view.
func (c *cluster) listRoles(q listing.Query) (any, error) {
	rows, err := listing.NewTopRows(q, map[string]listing.SortKey[*roleRow]{
		"name":       {Text: func(r *roleRow) string { return r.Name }},
		"weight":     {Number: func(r *roleRow) float64 { return r.Weight }},
		"share":      {Number: func(r *roleRow) float64 { return r.Share }},
		"frameworks": {Number: func(r *roleRow) float64 { return float64(r.Frameworks) }},
	}, "name")
	if err != nil {
		return nil, err
	}
	total := c.total()
	l := &listing.List{}
	for _, role := range c.Roles() {
		if !c.sees(acl.ViewRoles, role.Name) {
			continue
		}
		r := rowOfRole(role, &total)
		if !c.sees(acl.GetQuotas, role.Name) {
			r.Guarantee, r.Limit, r.Consumed = nil, nil, nil
		}
		l.Total++
		if (q.Get("id") == "" || q.Get("id") == r.Name) && q.Matches(r.Name) {
			l.Matched++
			rows.Add(r)
		}
	}
	return listing.Encode(l, q, rows.Page(q))
}

// total returns the sum of all agents' resources.
func (c *cluster) total() (q resource.Quantities) {
	for run := range c.AgentRuns() {
		for _, a := range run {
			// Skip resources that this version cannot parse.
			if set, err := resource.FromProto(a.GetTotalResources()); err == nil {
				q = q.Add(set.NonRevocable().Quantities())
			}
		}
		c.pause()
	}
	return q
}

// offerRow describes an outstanding offer.
type offerRow struct {
	ID            string `json:"id"`
	Framework     string `json:"framework"`
	FrameworkName string `json:"framework_name"`
	Agent         string `json:"agent"`
	Node          string `json:"node"`
	Role          string `json:"role"`
	amounts
}

func (c *cluster) listOffers(q listing.Query) (any, error) {
	rows, err := listing.NewTopRows(q, map[string]listing.SortKey[*mesos.Offer]{
		"id":        {Text: func(o *mesos.Offer) string { return o.GetId().GetValue() }},
		"node":      {Text: func(o *mesos.Offer) string { return c.agentNamed[o.GetAgentId().GetValue()] }},
		"framework": {Text: func(o *mesos.Offer) string { return c.frameworkNamed[o.GetFrameworkId().GetValue()] }},
		"cpus":      {Number: func(o *mesos.Offer) float64 { return amountsOf(o.GetResources()).CPUs }},
		"mem":       {Number: func(o *mesos.Offer) float64 { return amountsOf(o.GetResources()).Mem }},
	}, "node")
	if err != nil {
		return nil, err
	}
	l, frameworks, agents := &listing.List{}, q.Filter("framework"), q.Filter("agent")
	for run := range c.OfferRuns() {
		for _, o := range run {
			framework, agent := o.GetFrameworkId().GetValue(), o.GetAgentId().GetValue()
			l.Total++
			if frameworks.Matches(framework) && agents.Matches(agent) && q.Matches(o.GetId().GetValue(), c.frameworkNamed[framework], c.agentNamed[agent], o.GetAllocationInfo().GetRole()) {
				l.Matched++
				rows.Add(o)
			}
		}
		c.pause()
	}
	var out []offerRow
	for _, o := range rows.Page(q) {
		framework, agent := o.GetFrameworkId().GetValue(), o.GetAgentId().GetValue()
		out = append(out, offerRow{
			ID: o.GetId().GetValue(), Framework: framework, FrameworkName: c.frameworkNamed[framework], Agent: agent, Node: c.agentNamed[agent],
			Role: o.GetAllocationInfo().GetRole(), amounts: amountsOf(o.GetResources()).rounded(),
		})
	}
	return listing.Encode(l, q, out)
}
