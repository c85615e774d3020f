package browse

import (
	"cmp"

	"muster/node/api/listing"
	"muster/offers/mesos"
)

// event is a change in the state of a task, a node or a framework.
type event struct {
	Time          float64 `json:"time"` // seconds since the Unix epoch
	Kind          string  `json:"kind"` // task, node, framework
	What          string  `json:"what"`
	Task          string  `json:"task,omitempty"`
	Framework     string  `json:"framework,omitempty"`
	FrameworkName string  `json:"framework_name,omitempty"`
	Agent         string  `json:"agent,omitempty"`
	Node          string  `json:"node,omitempty"`
	Why           string  `json:"why,omitempty"`
}

// rawEvent is an event that has not been formatted yet.
type rawEvent struct {
	at     float64
	task   *entry
	status *mesos.TaskStatus
	other  *event
}

// listEvents lists events, newest first. Events are not stored. They are derived from the timestamps of the known
// tasks, nodes and frameworks, so they survive leader changes but reach back only as far as that history does.
func (c *cluster) listEvents(q listing.Query) (any, error) {
	rows, err := listing.NewTopRows(q, map[string]listing.SortKey[rawEvent]{"time": {Number: func(h rawEvent) float64 { return h.at }}}, "-time")
	if err != nil {
		return nil, err
	}
	l, kinds, frameworks, agents, tasks := &listing.List{}, q.Filter("kind"), q.Filter("framework"), q.Filter("agent"), q.Filter("task")
	add := func(h rawEvent, kind string, texts ...string) {
		l.Total++
		if kinds.Matches(kind) && q.Matches(texts...) {
			l.Matched++
			rows.Add(h)
		}
	}
	c.tasks(func(e *entry) {
		if !frameworks.Matches(e.framework) || !agents.Matches(e.agent) || !tasks.Matches(e.id) {
			return
		}
		for _, s := range e.GetStatuses() {
			if at := s.GetTimestamp(); q.Search != "" || !rows.PastPage(rawEvent{at: at}) {
				add(rawEvent{at: at, task: e, status: s}, "task", e.id, c.frameworkNamed[e.framework], c.agentNamed[e.agent], s.GetMessage(), stateName(s.GetState()))
			} else {
				l.Total++
				l.Matched++
			}
		}
	})
	if tasks == nil {
		for _, e := range c.lifecycleEvents() {
			if frameworks.Matches(e.Framework) && agents.Matches(e.Agent) {
				add(rawEvent{at: e.Time, other: e}, e.Kind, e.Node, e.FrameworkName, e.What)
			}
		}
	}
	var out []*event
	for _, h := range rows.Page(q) {
		out = append(out, c.formatEvent(h))
	}
	return listing.Encode(l, q, out)
}

func (c *cluster) formatEvent(h rawEvent) *event {
	if h.other != nil {
		return h.other
	}
	t := h.task
	return &event{
		Time: h.at, Kind: "task", What: stateName(h.status.GetState()), Task: t.id, Framework: t.framework, FrameworkName: c.frameworkNamed[t.framework],
		Agent: t.agent, Node: cmp.Or(c.agentNamed[t.agent], t.agent), Why: truncate(h.status.GetMessage()),
	}
}

// lifecycleEvents returns the events for nodes and frameworks that registered, re-registered or left.
func (c *cluster) lifecycleEvents() (out []*event) {
	for _, a := range c.Agents() {
		id := a.GetAgentInfo().GetId().GetValue()
		node := func(at *mesos.TimeInfo, what string) {
			if at != nil {
				out = append(out, &event{Time: seconds(at), Kind: "node", What: what, Agent: id, Node: c.agentNamed[id]})
			}
		}
		node(a.GetRegisteredTime(), "registered")
		node(a.GetReregisteredTime(), "came back")
	}
	for _, m := range c.members {
		if since := m.silentSince(); since > 0 {
			out = append(out, &event{Time: since, Kind: "node", What: "fell silent", Agent: cmp.Or(m.AgentID, m.Peer), Node: m.Name})
		}
	}
	for _, f := range append(c.Frameworks(), c.CompletedFrameworks()...) {
		info := f.GetFrameworkInfo()
		framework := func(at *mesos.TimeInfo, what string) {
			if at.GetNanoseconds() > 0 {
				out = append(out, &event{Time: seconds(at), Kind: "framework", What: what, Framework: info.GetId().GetValue(), FrameworkName: info.GetName()})
			}
		}
		framework(f.GetRegisteredTime(), "registered")
		framework(f.GetReregisteredTime(), "came back")
		framework(f.GetUnregisteredTime(), "left")
	}
	return out
}
