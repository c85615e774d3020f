package browse

import (
	"cmp"
	"encoding/json"
	"iter"
	"maps"
	"net/http"
	"strings"

	"muster/node/api"
	"muster/node/api/listing"
	"muster/offers/lib/shorten"
	"muster/offers/mesos"
	"muster/offers/view"
)

// These task states are used only by the web UI. Mesos does not define them.
const (
	unhealthy = "unhealthy" // running, but failing its health check
	awaited   = "awaited"   // the task's agent has not re-registered with the new leader yet
)

// taskRow is one row of the web UI's task list.
type taskRow struct {
	ID            string  `json:"id"`
	Name          string  `json:"name"`
	Framework     string  `json:"framework"`
	FrameworkName string  `json:"framework_name"`
	Agent         string  `json:"agent"`
	Node          string  `json:"node"`
	State         string  `json:"state"`
	Since         float64 `json:"since,omitempty"` // seconds since the Unix epoch
	Role          string  `json:"role,omitempty"`
	Why           string  `json:"why,omitempty"`
	amounts
}

// entry caches the frequently used fields of a task. It is immutable.
type entry struct {
	*mesos.Task
	id, framework, agent string
	since                float64 // time of the latest status, in Unix seconds
	plain                string  // the state to display if the task's node is reachable
	terminal             bool    // the task is in a terminal state
	awaited              bool
}

func entryOf(t *mesos.Task) entry {
	e := entry{Task: t, id: t.GetTaskId().GetValue(), framework: t.GetFrameworkId().GetValue(), agent: t.GetAgentId().GetValue(), plain: stateName(t.GetState()), terminal: t.GetState().Terminal()}
	if last := e.last(); last != nil {
		e.since = last.GetTimestamp()
		if t.GetState() == mesos.TaskState_TASK_RUNNING && last.Healthy != nil && !last.GetHealthy() {
			e.plain = unhealthy
		}
	}
	return e
}

func (e *entry) last() *mesos.TaskStatus {
	if n := len(e.GetStatuses()); n > 0 {
		return e.GetStatuses()[n-1]
	}
	return nil
}

// state returns the state to display for a task.
func (c *cluster) state(e *entry) string {
	switch {
	case e.awaited:
		return awaited
	case len(c.away) > 0 && !e.terminal && c.away[e.agent]:
		return silent
	}
	return e.plain
}

// tasks calls do for every task, including unreachable and completed ones.
func (c *cluster) tasks(do func(*entry)) {
	for _, t := range c.awaited {
		e := entryOf(t)
		e.awaited = true
		do(&e)
	}
	for _, runs := range []iter.Seq[[]*mesos.Task]{c.TaskRuns(), c.UnreachableTaskRuns(), c.CompletedTaskRuns()} {
		for run := range runs {
			list := c.entries.of(run)
			for i := range list {
				do(&list[i])
			}
			c.pause()
		}
	}
}

// entries caches task entries between responses. The view stores tasks in immutable slices ("runs"), most of which do
// not change between responses, so the cache is keyed by slice.
type entries struct {
	runs   map[**mesos.Task]*kept
	answer int // sequence number of the current response
}

type kept struct {
	list   []entry
	answer int // sequence number of the last response that used this entry
}

func (e *entries) of(run []*mesos.Task) []entry {
	k := e.runs[&run[0]]
	if k == nil {
		k = &kept{list: make([]entry, len(run))}
		for i, t := range run {
			k.list[i] = entryOf(t)
		}
		e.runs[&run[0]] = k
	}
	k.answer = e.answer
	return k.list
}

// begin starts a new response and evicts the cache entries that recent responses have not used.
func (e *entries) begin() {
	const spared = 8 // number of responses that an unused entry stays cached; some responses read no tasks
	if e.runs == nil {
		e.runs = map[**mesos.Task]*kept{}
	}
	e.answer++
	if e.answer%spared == 0 {
		maps.DeleteFunc(e.runs, func(_ **mesos.Task, k *kept) bool { return k.answer <= e.answer-spared })
	}
}

// silentAgents returns the IDs of the agents on unresponsive nodes.
func silentAgents(members []Member) map[string]bool {
	away := map[string]bool{}
	for _, m := range members {
		if !m.Alive && m.AgentID != "" {
			away[m.AgentID] = true
		}
	}
	return away
}

// frameworkNames returns the names of all frameworks, including completed ones, by ID.
func (c *cluster) frameworkNames() map[string]string {
	names := map[string]string{}
	for _, f := range append(c.CompletedFrameworks(), c.Frameworks()...) {
		names[f.GetFrameworkInfo().GetId().GetValue()] = f.GetFrameworkInfo().GetName()
	}
	return names
}

// namesOf maps agent IDs to node names, or to hostnames if the node is unknown.
func namesOf(v *view.View, members []Member) map[string]string {
	names := v.FormerHosts()
	for run := range v.AgentRuns() {
		for _, a := range run {
			names[a.GetAgentInfo().GetId().GetValue()] = a.GetAgentInfo().GetHostname()
		}
	}
	for _, a := range v.RecoveredAgents() {
		names[a.GetId().GetValue()] = a.GetHostname()
	}
	for _, m := range members {
		if m.AgentID != "" {
			names[m.AgentID] = m.Name
		}
	}
	return names
}

func (c *cluster) row(e *entry) taskRow {
	row := taskRow{
		ID: e.id, Name: e.GetName(), Framework: e.framework, FrameworkName: cmp.Or(c.frameworkNamed[e.framework], e.framework),
		Agent: e.agent, Node: cmp.Or(c.agentNamed[e.agent], e.agent), State: c.state(e), Since: e.since, Role: roleOf(e.GetResources()),
		amounts: amountsOf(e.GetResources()).rounded(),
	}
	if e.GetState() != mesos.TaskState_TASK_FINISHED {
		row.Why = truncate(e.last().GetMessage())
	}
	return row
}

// truncate shortens a text that may be very long.
func truncate(text string) string {
	return shorten.Text(text, 200)
}

// listTasks lists the non-terminal tasks. With ended=1 it lists the terminal tasks instead, and with ended=* both.
// With former_hosts=1 it returns only the hostnames of the tasks' unreachable and removed agents, by agent ID.
func (c *cluster) listTasks(q listing.Query) (any, error) {
	if q.Get("former_hosts") != "" {
		return map[string]any{"hosts": c.FormerHosts()}, nil
	}
	rows, err := listing.NewTopRows(q, map[string]listing.SortKey[*entry]{
		"since":     {Number: func(e *entry) float64 { return e.since }},
		"name":      {Text: func(e *entry) string { return e.id }},
		"state":     {Text: c.state},
		"node":      {Text: func(e *entry) string { return c.agentNamed[e.agent] }},
		"framework": {Text: func(e *entry) string { return c.frameworkNamed[e.framework] }},
		"cpus":      {Number: func(e *entry) float64 { return amountsOf(e.GetResources()).CPUs }},
		"mem":       {Number: func(e *entry) float64 { return amountsOf(e.GetResources()).Mem }},
	}, "-since")
	if err != nil {
		return nil, err
	}
	l := &listing.List{States: map[string]int{}}
	ended, role, frameworks, agents, states := q.Get("ended"), q.Get("role"), q.Filter("framework"), q.Filter("agent"), q.Filter("state")
	prefix := q.Get("prefix") // selects the tasks of a service or job
	c.tasks(func(e *entry) {
		if ended != "*" && e.terminal != (ended != "") {
			return
		}
		l.Total++
		if !strings.HasPrefix(e.id, prefix) || !frameworks.Matches(e.framework) || !agents.Matches(e.agent) || role != "" && !within(role, roleOf(e.GetResources())) ||
			q.Search != "" && !q.Matches(e.id, e.GetName(), c.frameworkNamed[e.framework], c.agentNamed[e.agent]) {
			return
		}
		state := c.state(e)
		l.States[state]++
		if states.Matches(state) {
			l.Matched++
			rows.Add(e)
		}
	})
	var out []taskRow
	for _, e := range rows.Page(q) {
		out = append(out, c.row(e))
	}
	return listing.Encode(l, q, out)
}

// within reports whether role is the given ancestor role or one of its subroles.
func within(above, role string) bool {
	return role == above || strings.HasPrefix(role, above+"/")
}

// taskView holds the full details of one task.
type taskView struct {
	Row           taskRow         `json:"row"`
	Task          json.RawMessage `json:"task"`            // a v1 API Task
	Ports         []taskPort      `json:"ports,omitempty"` // only while the task is running
	FrameworkGone bool            `json:"framework_gone,omitempty"`
}

// task returns the task that the parameters "framework" and "id" identify.
func (c *cluster) task(q listing.Query) (any, error) {
	framework, id := q.Get("framework"), q.Get("id")
	found := entryOf(c.Task(framework, id))
	for _, t := range c.awaited {
		if t.GetTaskId().GetValue() == id && t.GetFrameworkId().GetValue() == framework {
			found = entryOf(t)
			found.awaited = true
		}
	}
	if found.Task == nil {
		return nil, api.Errorf(http.StatusNotFound, "task %s of framework %s: not found: it does not exist, or has been removed from the task history", id, framework)
	}
	text, err := mesos.MarshalJSON(found.Task)
	if err != nil {
		return nil, err
	}
	out := taskView{Row: c.row(&found), Task: text, FrameworkGone: true}
	if found.GetState() == mesos.TaskState_TASK_RUNNING {
		out.Ports = portsOf(found.Task, c.hostOf(found.agent))
	}
	for _, f := range c.Frameworks() {
		if f.GetFrameworkInfo().GetId().GetValue() == framework {
			out.FrameworkGone = false
		}
	}
	return out, nil
}
