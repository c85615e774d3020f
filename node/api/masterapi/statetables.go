package masterapi

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"muster/node/api"
	"muster/node/api/encode"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/view"
)

// This file implements the endpoints that show part of the state: /slaves, /frameworks, /tasks and /state-summary.

func (m *masterAPI) slaves(w *encode.Writer, r *http.Request, v *view.View) error {
	if see := m.cfg.Visibility(r); see.LimitedToGroup() {
		v = v.HideReservations(see.HidesReservation)
	}
	id := r.URL.Query().Get("slave_id")
	w.Object(func() {
		w.Key("slaves").Array(func() {
			if id == "" {
				encode.EachRun(w, v.AgentRuns(), writeAgent)
			} else if a := v.Agent(id); a != nil {
				writeAgent(w, a)
			}
		})
		encode.List(w.Key("recovered_slaves"), slices.DeleteFunc(v.RecoveredAgents(), func(a *mesos.AgentInfo) bool {
			return id != "" && id != a.GetId().GetValue()
		}), writeRecovered)
	})
	return nil
}

func (m *masterAPI) frameworks(w *encode.Writer, r *http.Request, v *view.View) error {
	v = m.cfg.Visibility(r).Filter(v)
	id, d := r.URL.Query().Get("framework_id"), detailsOf(w.PartCache, v)
	pick := func(list []*master.Response_GetFrameworks_Framework) {
		d.write(w, slices.DeleteFunc(list, func(f *master.Response_GetFrameworks_Framework) bool {
			return id != "" && id != f.GetFrameworkInfo().GetId().GetValue()
		}))
	}
	w.Object(func() {
		w.Key("frameworks").Array(func() { pick(v.Frameworks()) })
		w.Key("completed_frameworks").Array(func() { pick(v.CompletedFrameworks()) })
		w.Key("unregistered_frameworks").Strs(nil)
	})
	return nil
}

// tasks writes active, unreachable and completed tasks, sorted by the time of their first status. Mesos:
// src/master/http.cpp, TaskComparator.
func (m *masterAPI) tasks(w *encode.Writer, r *http.Request, v *view.View) error {
	v = m.cfg.Visibility(r).Filter(v)
	q := r.URL.Query()
	framework, id := q.Get("framework_id"), q.Get("task_id")
	tasks := slices.DeleteFunc(slices.Concat(v.Tasks(), v.UnreachableTasks(), v.CompletedTasks()), func(t *mesos.Task) bool {
		return framework != "" && framework != t.GetFrameworkId().GetValue() || id != "" && id != t.GetTaskId().GetValue()
	})
	slices.SortStableFunc(tasks, func(a, b *mesos.Task) int { return cmp.Compare(firstStatus(a), firstStatus(b)) })
	tasks, err := page(q, tasks)
	w.Object(func() { encode.List(w.Key("tasks"), tasks, (*encode.Writer).Task) })
	return err
}

func firstStatus(t *mesos.Task) float64 {
	if len(t.GetStatuses()) == 0 {
		return 0
	}
	return t.GetStatuses()[0].GetTimestamp()
}

// page applies the query's limit, offset and order to list. As in Mesos, the default is 100 tasks, newest first, and
// the Mesos CLI requests all tasks with a limit of -1.
func page[T any](q url.Values, list []T) ([]T, error) {
	limit := len(list)
	if q.Get("limit") != "-1" {
		var err error
		if limit, err = countValue(q, "limit", 100); err != nil {
			return nil, err
		}
	}
	offset, err := countValue(q, "offset", 0)
	if err != nil {
		return nil, err
	}
	switch order := q.Get("order"); order {
	case "", "des", "desc":
		slices.Reverse(list)
	case "asc":
	default:
		return nil, api.Errorf(http.StatusBadRequest, "Failed to parse order: '%s' is neither 'asc' nor 'desc'.", order)
	}
	list = list[min(offset, len(list)):]
	return list[:min(limit, len(list))], nil
}

func countValue(q url.Values, name string, unset int) (int, error) {
	text := q.Get(name)
	if text == "" {
		return unset, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, api.Errorf(http.StatusBadRequest, "Failed to parse %s: '%s' is not a count.", name, text)
	}
	return n, nil
}

// summary writes the task counts by state for each registered framework and each agent. Mesos:
// src/master/readonly_handler.cpp, stateSummary.
func (m *masterAPI) summary(w *encode.Writer, r *http.Request, v *view.View) error {
	v = m.cfg.Visibility(r).Filter(v)
	byFramework, byAgent := map[string]*tally{}, map[string]*tally{}
	for _, f := range v.Frameworks() {
		byFramework[f.GetFrameworkInfo().GetId().GetValue()] = newTally()
	}
	for _, list := range [][]*mesos.Task{v.Tasks(), v.UnreachableTasks(), v.CompletedTasks()} {
		for _, t := range list {
			f, a := t.GetFrameworkId().GetValue(), t.GetAgentId().GetValue()
			if of := byFramework[f]; of != nil {
				of.add(t.GetState(), a)
				if byAgent[a] == nil {
					byAgent[a] = newTally()
				}
				byAgent[a].add(t.GetState(), f)
			}
		}
	}
	w.Object(func() {
		w.Key("hostname").Str(v.Master().GetInfo().GetHostname())
		w.Key("cluster").Str(v.Master().GetCluster())
		w.Key("slaves").Array(func() {
			for _, a := range v.Agents() {
				w.Object(func() {
					agentFields(w, a)
					byAgent[a.GetAgentInfo().GetId().GetValue()].write(w, "framework_ids")
				})
			}
		})
		w.Key("frameworks").Array(func() {
			for _, f := range v.Frameworks() {
				w.Object(func() {
					frameworkFields(w, f)
					byFramework[f.GetFrameworkInfo().GetId().GetValue()].write(w, "slave_ids")
				})
			}
		})
	})
	return nil
}

// tally counts the tasks of one framework or one agent. For a framework, it also lists the agents that run the tasks.
// For an agent, it lists the frameworks that own the tasks.
type tally struct {
	states map[mesos.TaskState]int
	others map[string]bool
}

func newTally() *tally { return &tally{map[mesos.TaskState]int{}, map[string]bool{}} }

func (t *tally) add(state mesos.TaskState, other string) {
	t.states[state]++
	t.others[other] = true
}

func (t *tally) write(w *encode.Writer, others string) {
	if t == nil {
		t = &tally{}
	}
	for _, state := range slices.Sorted(maps.Keys(mesos.TaskState_name)) {
		w.Key(mesos.TaskState_name[state]).Int(t.states[mesos.TaskState(state)])
	}
	w.Key(others).Strs(slices.Sorted(maps.Keys(t.others)))
}
