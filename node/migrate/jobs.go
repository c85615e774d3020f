package migrate

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"time"

	"muster/offers/registry"
)

const jobsStore = "jobs"

// jobRun holds the fields of a stored run that the steps read.
type jobRun struct {
	Job        string
	Completed  time.Time
	Result     string
	Order      int64
	Count      int
	Base       bool
	Tasks      []struct{ Number int }
	Definition *jobDefinition
	After      []jobRunRef
	Parameters map[string]string
	Inherited  map[string]string
}

type jobRunRef struct {
	Job string `json:"job"`
	Run string `json:"run"`
}

type jobDefinition struct {
	Dependencies []struct{ ID string }
	Run          struct{ Count int }
}

type jobClock struct {
	Last    time.Time
	Order   int64
	Pending []jobRunRef
}

// jobEdits has the parts of the steps for the jobs.
type jobEdits struct{ entryEdits }

func newJobEdits(s *registry.State) jobEdits { return jobEdits{newEntryEdits(s, jobsStore)} }

// completeJobRecords fills in the fields and entries that the jobs' records have gained since 0.2.0.
func completeJobRecords(s *registry.State) []*registry.Entry {
	e := newJobEdits(s)
	e.addOrders()
	e.addItemCounts()
	e.addVersions()
	e.deleteObsoleteDeltas()
	return e.entries()
}

// addOrders gives sequence numbers to the records of 0.2.0, which compared times. A later number is never below its
// Unix time in nanoseconds.
func (e jobEdits) addOrders() {
	for id, clock := range decodeEntries[jobClock](e.stored, "clock/") {
		if clock.Order == 0 && !clock.Last.IsZero() {
			e.set("clock/"+id, "order", clock.Last.UnixNano())
		}
	}
	for path, r := range decodeEntries[jobRun](e.stored, "past/") {
		if r.Order == 0 && !r.Completed.IsZero() {
			e.set("past/"+path, "order", r.Completed.UnixNano())
		}
	}
}

// addItemCounts stores the number of items in the runs from before 0.5.0. A run in the history has no definition, so
// only its tasks tell that number.
func (e jobEdits) addItemCounts() {
	jobs := decodeEntries[struct{ Job jobDefinition }](e.stored, "job/")
	for _, prefix := range []string{"run/", "past/"} {
		for path, r := range decodeEntries[jobRun](e.stored, prefix) {
			if r.Count > 0 {
				continue
			}
			count := 1
			if prefix == "run/" {
				def := jobs[r.Job].Job
				if r.Definition != nil {
					def = *r.Definition
				}
				count = max(count, def.Run.Count)
			}
			for _, t := range r.Tasks {
				count = max(count, t.Number+1)
			}
			e.set(prefix+path, "count", count)
		}
	}
}

// addVersions appends a version without a time for each definition that 0.2.0 has stored, which kept no versions.
func (e jobEdits) addVersions() {
	type version struct {
		Number    int             `json:"number"`
		Job       json.RawMessage `json:"job"`
		Schedules json.RawMessage `json:"schedules,omitempty"`
	}
	newest := map[string]version{}
	for path, v := range decodeEntries[version](e.stored, "version/") {
		if id, _, _ := strings.Cut(path, "/"); v.Number > newest[id].Number {
			newest[id] = v
		}
	}
	for id, current := range decodeEntries[version](e.stored, "job/") {
		last := newest[id]
		if current.Job == nil || (sameValues(current.Job, last.Job) && sameValues(current.Schedules, last.Schedules)) {
			continue
		}
		current.Number = last.Number + 1
		key := fmt.Sprintf("version/%s/%09d", id, current.Number)
		e.changed[key], _ = json.Marshal(current) // its parts were decoded from JSON
	}
}

// sameValues compares two JSON texts without their empty fields, which not all releases omit.
func sameValues(a, b json.RawMessage) bool {
	var x, y any
	_ = json.Unmarshal(a, &x) // only an absent text fails, and equals null
	_ = json.Unmarshal(b, &y) // likewise
	return reflect.DeepEqual(withoutEmptyFields(x), withoutEmptyFields(y))
}

// withoutEmptyFields modifies a decoded JSON value. It returns nil if nothing is left.
func withoutEmptyFields(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for name := range v {
			v[name] = withoutEmptyFields(v[name])
		}
		maps.DeleteFunc(v, func(_ string, field any) bool { return field == nil })
		if len(v) == 0 {
			return nil
		}
	case []any:
		for i := range v {
			v[i] = withoutEmptyFields(v[i])
		}
		if len(v) == 0 {
			return nil
		}
	case string, float64, bool:
		if reflect.ValueOf(v).IsZero() {
			return nil
		}
	}
	return value
}

// deleteObsoleteDeltas deletes the deltas of the runs that 0.2.0 has stored since. It ignored them, and dropped the
// field base.
func (e jobEdits) deleteObsoleteDeltas() {
	obsolete := map[string]bool{}
	for _, prefix := range []string{"run/", "past/"} {
		for path, r := range decodeEntries[jobRun](e.stored, prefix) {
			obsolete[strings.TrimPrefix(path, r.Job+"/")] = !r.Base
		}
	}
	for key := range e.stored {
		path, isDelta := strings.CutPrefix(key, "delta/")
		if run, _, _ := strings.Cut(path, "/"); isDelta && obsolete[run] {
			e.changed[key] = nil
		}
	}
}
