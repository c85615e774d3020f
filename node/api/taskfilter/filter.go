package taskfilter

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"muster/node/api/logsource"
	"muster/offers/mesos"
)

// OmittedHeader is the response header with the number of completed tasks that only Filter.OmitCompleted has excluded.
const OmittedHeader = "Muster-Omitted-Tasks"

// MaxValues is the maximum number of values of one parameter.
const MaxValues = 100

// Filter selects tasks. A task must match each paragraph of fields that is set, and any one value in that paragraph.
// The zero value selects all tasks.
type Filter struct {
	OmitCompleted bool

	Frameworks []string // IDs

	Agents []string // IDs

	Services []string
	Jobs     []string

	IDSuffixes   []string
	IDParts      []string // substrings of the task's ID
	NameSuffixes []string
}

// lists returns the fields by the names of their parameters.
func (f *Filter) lists() map[string]*[]string {
	return map[string]*[]string{
		"framework": &f.Frameworks, "agent": &f.Agents, "service": &f.Services, "job": &f.Jobs,
		"id_suffix": &f.IDSuffixes, "id_part": &f.IDParts, "name_suffix": &f.NameSuffixes,
	}
}

// Parse returns the filter in a query. It ignores other parameters.
func Parse(query url.Values) (f Filter, _ error) {
	for name, list := range f.lists() {
		*list = query[name]
		if len(*list) > MaxValues {
			return f, fmt.Errorf("%s: got %d values, but the maximum is %d", name, len(*list), MaxValues)
		}
	}
	if query.Has("completed") {
		completed, err := strconv.ParseBool(query.Get("completed"))
		if err != nil {
			return f, fmt.Errorf("completed: got %.40q, expected true or false", query.Get("completed"))
		}
		f.OmitCompleted = !completed
	}
	return f, nil
}

// Query is the inverse of Parse.
func (f Filter) Query() url.Values {
	query := url.Values{}
	for name, list := range f.lists() {
		if len(*list) > 0 {
			query[name] = *list
		}
	}
	if f.OmitCompleted {
		query.Set("completed", "false")
	}
	return query
}

// IsZero reports whether the filter selects all tasks.
func (f Filter) IsZero() bool { return len(f.Query()) == 0 }

// Matches reports whether a task of a framework matches all fields except OmitCompleted.
func (f *Filter) Matches(framework *mesos.FrameworkInfo, t *mesos.Task) bool {
	if len(f.Frameworks) > 0 && !slices.Contains(f.Frameworks, t.GetFrameworkId().GetValue()) {
		return false
	}
	if len(f.Agents) > 0 && !slices.Contains(f.Agents, t.GetAgentId().GetValue()) {
		return false
	}
	return f.matchesWorkload(framework, t.GetTaskId().GetValue()) && f.matchesText(t)
}

func (f *Filter) matchesWorkload(framework *mesos.FrameworkInfo, id string) bool {
	ofService := func(service string) bool { return logsource.Query{Service: service}.Owns(framework, id) }
	ofJob := func(job string) bool { return logsource.Query{Job: job}.Owns(framework, id) }
	return len(f.Services)+len(f.Jobs) == 0 ||
		slices.ContainsFunc(f.Services, ofService) || slices.ContainsFunc(f.Jobs, ofJob)
}

func (f *Filter) matchesText(t *mesos.Task) bool {
	id := t.GetTaskId().GetValue()
	return len(f.IDSuffixes)+len(f.IDParts)+len(f.NameSuffixes) == 0 ||
		slices.ContainsFunc(f.IDSuffixes, func(suffix string) bool { return strings.HasSuffix(id, suffix) }) ||
		slices.ContainsFunc(f.IDParts, func(part string) bool { return strings.Contains(id, part) }) ||
		slices.ContainsFunc(f.NameSuffixes, func(suffix string) bool { return strings.HasSuffix(t.GetName(), suffix) })
}
