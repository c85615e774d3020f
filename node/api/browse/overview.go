package browse

import (
	"cmp"

	"muster/node/api/listing"
	"muster/node/problems"
)

// overview is a summary of the cluster.
type overview struct {
	Cluster    string         `json:"cluster"`
	Leader     string         `json:"leader"` // the leader's name
	Self       string         `json:"self"`   // the responding node's name
	Elected    float64        `json:"elected,omitempty"`
	Old        float64        `json:"old,omitempty"` // Unix time when the data was last current; set only without a leader
	Trouble    []problem      `json:"trouble"`       // most severe first
	Nodes      map[string]int `json:"nodes"`         // number of nodes by state
	Tasks      map[string]int `json:"tasks"`         // non-terminal tasks by state
	Frameworks map[string]int `json:"frameworks"`
	Offers     int            `json:"offers"`
	Total      amounts        `json:"total"`
	Allocated  amounts        `json:"allocated"`
	Offered    amounts        `json:"offered"`
}

// problem is a problems.Problem in the form that the web UI of earlier releases reads.
type problem struct {
	Level string  `json:"level"` // bad, warn, info
	What  string  `json:"what"`
	Why   string  `json:"why,omitempty"`
	Since float64 `json:"since,omitempty"`
	Kind  string  `json:"kind"` // node, task, framework, quorum
	ID    string  `json:"id,omitempty"`
	Of    string  `json:"of,omitempty"`    // the framework of the task
	State string  `json:"state,omitempty"` // the state of the task, node or framework
}

func (c *cluster) overview(q listing.Query) (any, error) {
	out := &overview{Cluster: c.Master().GetCluster(), Elected: c.Master().GetElectedTime(), Trouble: []problem{}, Nodes: map[string]int{}, Tasks: map[string]int{}, Frameworks: map[string]int{}}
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
	if q.Get("trouble") != "false" {
		out.Trouble = c.listTrouble()
	}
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

var levels = map[problems.Severity]string{problems.Critical: "bad", problems.Warning: "warn", problems.Info: "info"}

// listTrouble returns a few problems of each kind that the view shows.
func (c *cluster) listTrouble() []problem {
	s, out := &problems.Snapshot{Time: c.now}, []problem{}
	s.Leaderless = !c.old.IsZero()
	c.observe(s)
	for _, p := range (problems.Filter{Limit: 3}).Select(s, problems.Find(s)).Problems {
		t := problem{
			Level: levels[p.Severity], What: p.Summary, Why: p.Cause, Since: float64(max(0, p.Since.Unix())),
			Kind: p.Subject.Type, ID: cmp.Or(p.Subject.ID, p.Subject.Name), Of: p.Subject.Framework,
		}
		if p.Kind == problems.NoLeader {
			t.Kind, t.Since = "quorum", float64(c.old.Unix())
		}
		if t.Kind != "cluster" {
			out = append(out, t.withState(s))
		}
	}
	return out
}

func (t problem) withState(s *problems.Snapshot) problem {
	for _, n := range s.Nodes {
		if t.Kind == "node" && cmp.Or(n.Peer, n.Agent) == t.ID {
			t.ID, t.State = cmp.Or(n.Agent, n.Peer), n.State
		}
	}
	for _, f := range s.Frameworks {
		if t.Kind == "framework" && f.ID == t.ID {
			t.State = f.State
		}
	}
	for _, task := range s.Tasks {
		if task.Framework == t.Of && task.ID == t.ID {
			t.State = task.State
		}
	}
	return t
}
