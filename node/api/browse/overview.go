package browse

import (
	"muster/node/api/listing"
)

// overview is a summary of the cluster.
type overview struct {
	Cluster    string         `json:"cluster"`
	Leader     string         `json:"leader"` // the leader's name
	Self       string         `json:"self"`   // the responding node's name
	Elected    float64        `json:"elected,omitempty"`
	Old        float64        `json:"old,omitempty"` // Unix time when the data was last current; set only without a leader
	Nodes      map[string]int `json:"nodes"`         // number of nodes by state
	Tasks      map[string]int `json:"tasks"`         // non-terminal tasks by state
	Frameworks map[string]int `json:"frameworks"`
	Offers     int            `json:"offers"`
	Total      amounts        `json:"total"`
	Allocated  amounts        `json:"allocated"`
	Offered    amounts        `json:"offered"`
}

func (c *cluster) overview(listing.Query) (any, error) {
	out := &overview{Cluster: c.Master().GetCluster(), Elected: c.Master().GetElectedTime(), Nodes: map[string]int{}, Tasks: map[string]int{}, Frameworks: map[string]int{}}
	out.Leader = c.Master().GetInfo().GetHostname()
	for _, m := range c.members {
		if m.Role == "leader" {
			out.Leader = m.Name
		}
		if m.Self {
			out.Self = m.Name
		}
	}
	if !c.old.IsZero() {
		out.Leader, out.Old = "", float64(c.old.Unix())
	}
	c.countObjects(out)
	return out, nil
}

func (c *cluster) countObjects(out *overview) {
	for _, r := range c.nodes() {
		out.Nodes[r.State]++
		if r.Total != nil && r.Allocated != nil {
			out.Total, out.Allocated = out.Total.plus(r.Total), out.Allocated.plus(r.Allocated)
			out.Offered = out.Offered.plus(r.Offered)
		}
	}
	out.Total, out.Allocated, out.Offered = out.Total.rounded(), out.Allocated.rounded(), out.Offered.rounded()
	c.tasks(func(e *entry) {
		if !e.terminal {
			out.Tasks[c.state(e)]++
		}
	})
	for _, r := range c.frameworks() {
		out.Frameworks[r.State]++
		out.Offers += r.Offers
	}
}
