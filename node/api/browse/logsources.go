package browse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/node/api/listing"
	"muster/node/api/logsource"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// A new leader collects its task history from the agents: at most 200 tasks from each, and 100,000 in all. It drops
// those of the frameworks that it no longer knows, so half of either limit counts as a sign of truncation.
const busyAgentHistory, busyClusterHistory = 100, 50_000

// listLogSources serves logsource.Path.
func (c *cluster) listLogSources(params listing.Query) (any, error) {
	q, err := parseLogQuery(params, c.now)
	if err != nil {
		return nil, err
	}

	list := logsource.List{Tasks: []logsource.Task{}, WorkloadLogs: true}
	for _, f := range c.Frameworks() {
		info := f.GetFrameworkInfo()
		if !q.IsRunBy(info) {
			continue
		}
		id := info.GetId().GetValue()
		list.Framework = id
		list.Tasks = q.Select(info, slices.Concat(c.CompletedTasks(id), c.UnreachableTasks(id), c.Tasks(id), c.awaited))
		list.Gaps = c.historyGaps(q, info)
	}

	for i := range list.Tasks {
		t := &list.Tasks[i]
		t.Node = cmp.Or(c.agentNamed[t.Agent], t.Agent)
		t.Offline = c.away[t.Agent] || c.UnreachableSince(t.Agent) != nil
	}
	return list, nil
}

func parseLogQuery(params listing.Query, now time.Time) (q logsource.Query, err error) {
	q = logsource.Query{Service: params.Get("service"), Job: params.Get("job")}
	if (q.Service == "") == (q.Job == "") {
		return q, fmt.Errorf("%w: expected either service or job", listing.ErrQuery)
	}

	q.Since, err = parseAge(params, "since", now)
	if err != nil {
		return q, err
	}
	q.Until, err = parseAge(params, "until", now)
	return q, err
}

// parseAge returns the zero time if the parameter is absent.
func parseAge(params listing.Query, name string, now time.Time) (time.Time, error) {
	text := params.Get(name)
	if text == "" {
		return time.Time{}, nil
	}
	age, err := time.ParseDuration(text)
	if err != nil || age < 0 {
		return time.Time{}, fmt.Errorf("%w: %s: got %.40q, expected an age such as 90m", listing.ErrQuery, name, text)
	}
	return now.Add(-age), nil
}

// historyGaps returns the reasons why the view may lack tasks that a query selects. f is the workload's scheduler.
func (c *cluster) historyGaps(q logsource.Query, f *mesos.FrameworkInfo) (gaps []string) {
	if !c.old.IsZero() {
		gaps = append(gaps, "there is no leader, so tasks that started after "+formatTime(c.old)+" are missing")
	}

	elected := time.UnixMilli(int64(c.whole.Master().GetElectedTime() * 1000))
	complete := c.evictedUntil(f, acl.ConsumerOfTask(f, q.TaskPrefix()))
	if elected.After(q.Since) && elected.After(complete) && c.mayLackTasksBefore(elected) {
		complete = elected
	}
	if complete.After(q.Since) {
		gaps = append(gaps, "the task history is truncated: tasks that ended before "+formatTime(complete)+" may be missing")
	}

	if names := c.unreportedNodes(elected, q.Since); len(names) > 0 {
		gaps = append(gaps, "offline nodes may have further tasks: "+truncate(strings.Join(names, ", ")))
	}
	return gaps
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// evictedUntil returns the time before which a consumer's tasks may have been evicted from a framework's history, or
// the zero time. A full history evicts the oldest tasks of its largest consumers.
func (c *cluster) evictedUntil(f *mesos.FrameworkInfo, consumer string) time.Time {
	history := c.whole.CompletedTasks(f.GetId().GetValue())
	if len(history) < int(c.whole.Master().GetMaxCompletedTasksPerFramework()) {
		return time.Time{}
	}

	counts := map[string]int{}
	largest := 0
	oldest := c.now
	for _, t := range history {
		name := acl.ConsumerOfTask(f, t.GetTaskId().GetValue())
		counts[name]++
		largest = max(largest, counts[name])
		if end := logsource.EndOf(t); name == consumer && !end.IsZero() && end.Before(oldest) {
			oldest = end
		}
	}
	if counts[consumer] < largest-1 {
		return time.Time{}
	}
	return oldest
}

// mayLackTasksBefore reports whether the agents may have had more finished tasks at an election than they reported.
func (c *cluster) mayLackTasksBefore(elected time.Time) bool {
	perAgent := min(busyAgentHistory, busyClusterHistory/max(1, len(c.members)))
	perFramework := int(c.whole.Master().GetMaxCompletedTasksPerFramework())

	byAgent := map[string]int{}
	byFramework := map[string]int{}
	for _, t := range c.whole.CompletedTasks() {
		agent := t.GetAgentId().GetValue()
		if logsource.EndOf(t).Before(elected) {
			byAgent[agent]++
		}

		// A full history may have evicted the tasks that an agent reported.
		framework := t.GetFrameworkId().GetValue()
		byFramework[framework]++
		if byAgent[agent] >= perAgent || byFramework[framework] >= perFramework {
			return true
		}
	}
	return false
}

// unreportedNodes returns the nodes that may have run tasks after since, but have not registered with this leader.
func (c *cluster) unreportedNodes(elected, since time.Time) (names []string) {
	const registrationTime = time.Minute

	agents := c.whole.UnreachableAgents()
	for _, a := range c.whole.RecoveredAgents() {
		agents = append(agents, a.GetId().GetValue())
	}
	lastSeen := map[string]time.Time{}
	for _, m := range c.members {
		lastSeen[m.AgentID] = m.LastSeen
	}

	for _, agent := range agents {
		hasReported := c.away[agent] && lastSeen[agent].After(elected.Add(registrationTime))
		lost := c.whole.UnreachableSince(agent)
		lostEarlier := lost != nil && time.Unix(0, lost.GetNanoseconds()).Before(since)
		if !hasReported && !lostEarlier {
			names = append(names, cmp.Or(c.agentNamed[agent], agent))
		}
	}
	slices.Sort(names)
	return names
}
