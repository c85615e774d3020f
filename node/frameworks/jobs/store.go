package jobs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/offers/registry"
)

// These constants are the key prefixes of the stored entries. For compatibility, fields may be added to an entry but
// never removed.
const (
	jobPrefix   = "job/"   // followed by the job ID; holds the job's record
	clockPrefix = "clock/" // followed by the job ID; holds the job's schedule clock
	countPrefix = "count/" // followed by the job ID; holds the History without its runs
	runPrefix   = "run/"   // followed by the run ID; holds a Run that is active or has tasks to kill
	pastPrefix  = "past/"  // followed by JOB/RUN; holds a finished Run
	deltaPrefix = "delta/" // followed by RUN/SEQUENCE; holds changes since the run was stored

	versionPrefix = "version/" // followed by JOB/NUMBER; holds a Version

	// strayKey is the key of a marker entry that is written when a job with lost tasks is deleted. While the marker
	// exists, every leader subscribes the jobs framework. The framework can then kill the lost tasks if their node
	// reconnects.
	strayKey = "stray"
)

func pastKey(job, run string) string { return pastPrefix + job + "/" + run }

// StoredBytes returns the stored size of each job with its versions and runs, by ID.
func StoredBytes(state *registry.State) map[string]int64 {
	sizes := map[string]int64{}
	for key, value := range state.Entries(Store) {
		switch kind, rest, _ := strings.Cut(key, "/"); kind + "/" {
		case jobPrefix, versionPrefix, pastPrefix:
			id, _, _ := strings.Cut(rest, "/")
			sizes[id] += int64(len(key) + len(value))
		case runPrefix: // a run can be too large to decode for each request
			_, id, _ := bytes.Cut(value, []byte(`"job":"`))
			id, _, _ = bytes.Cut(id, []byte(`"`))
			sizes[string(id)] += int64(len(key) + len(value))
		}
	}
	return sizes
}

// record is a job as it is stored.
type record struct {
	Job       *Job       `json:"job"`
	Schedules []Schedule `json:"schedules,omitempty"`
	definition.DefaultsMark
}

func (s *Scheduler) storeJob(j *job) {
	s.driver.Write(jobPrefix+j.ID, record{Job: j.Job, Schedules: j.schedules})
}

func (s *Scheduler) storeClock(j *job)  { s.driver.Write(clockPrefix+j.ID, j.clock) }
func (s *Scheduler) storeCounts(j *job) { s.driver.Write(countPrefix+j.ID, j.history) }

// load restores the state that an earlier Scheduler stored. It never fails: an unusable job is quarantined, and any
// other unreadable entry is reported and discarded.
func (s *Scheduler) load(entries map[string][]byte) {
	keys, deltas := slices.Sorted(maps.Keys(entries)), storedDeltas{}
	for _, kind := range []struct {
		prefix string
		load   func(id string, value []byte) error
	}{
		{jobPrefix, s.loadJob}, {clockPrefix, s.loadClock}, {countPrefix, s.loadCounts},
		{versionPrefix, s.loadVersion}, {deltaPrefix, deltas.load}, {recoveryKey, s.loadRecovery},
		{runPrefix, func(id string, value []byte) error { return s.loadRun(id, value, deltas) }},
		{pastPrefix, func(path string, value []byte) error { return s.loadPastRun(path, value, deltas) }},
	} {
		for _, key := range keys {
			id, ok := strings.CutPrefix(key, kind.prefix)
			if !ok {
				continue
			}
			if err := kind.load(id, entries[key]); err != nil {
				s.driver.Write(key, nil)
				s.events = append(s.events, Event{Kind: EntryDiscarded, Reason: fmt.Sprintf("%s: %v", key, err)})
			}
		}
	}
	s.adoptDeltas(deltas)
	_, s.mayHaveStrays = entries[strayKey]
	for _, id := range slices.Sorted(maps.Keys(s.jobs)) {
		j := s.jobs[id]
		s.armSchedule(j)
		if len(j.versions) == 0 { // none was readable
			j.addVersion(time.Time{})
		}
		slices.SortStableFunc(j.history.Runs, func(a, b *Run) int { return cmp.Compare(a.Order, b.Order) })
		for _, r := range j.history.Runs {
			for i := range r.Tasks {
				j.recordOutcome(&r.Tasks[i])
			}
		}
		// A failed run can leave the history while it has lost tasks.
		s.mayHaveStrays = s.mayHaveStrays || j.history.Failures > 0
	}
	for _, r := range sortedRuns(s.runs) {
		for t := range r.tasks.all() {
			if t.active() || t.Lost {
				s.trackTask(r, t)
			}
			if r.Result == "" && !t.active() {
				r.job.recordOutcome(&t.Task)
			}
		}
	}
}

func (s *Scheduler) loadJob(id string, value []byte) error {
	var stored record
	err := json.Unmarshal(value, &stored)
	if err == nil && (stored.Job == nil || stored.Job.ID != id) {
		err = errors.New("the record contains no job with this ID")
	}
	j := newJob()
	s.jobs[id] = j
	if err != nil {
		def := &Job{ID: id, Labels: map[string]string{}}
		s.define(j, &template{def: def, problem: "the stored definition cannot be decoded: " + err.Error()}, nil, nil)
		return nil
	}
	t := s.loadTemplate(stored.Job)
	trigger, err := compileSchedules(stored.Schedules)
	if err != nil {
		t.problem = cmp.Or(t.problem, "the schedule cannot be evaluated: "+err.Error())
	}
	s.define(j, t, stored.Schedules, trigger)
	return nil
}

var errNoJob = errors.New("the stored entry belongs to a job that does not exist")

func (s *Scheduler) loadClock(id string, value []byte) error {
	j := s.jobs[id]
	if j == nil {
		return errNoJob
	}
	if err := json.Unmarshal(value, &j.clock); err != nil {
		return err
	}
	s.order = max(s.order, j.clock.Order)
	return nil
}

func (s *Scheduler) loadCounts(id string, value []byte) error {
	if s.jobs[id] == nil {
		return errNoJob
	}
	return json.Unmarshal(value, &s.jobs[id].history)
}
