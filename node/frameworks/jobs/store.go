package jobs

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// What is stored, by the beginnings of keys. Fields are only ever added.
const (
	jobKeys   = "job/"   // then the ID
	clockKeys = "clock/" // then the job's ID
	runKeys   = "run/"   // then the run's ID
	pastKeys  = "past/"  // then the job's ID, a slash and the run's: it is over
	countKeys = "count/" // then the job's ID: its History without runs
)

// kept are so many successful and so many failed runs of each job.
const kept = 50

// record is a job as it is stored.
type record struct {
	Job       *Job       `json:"job"`
	Schedules []Schedule `json:"schedules,omitempty"`
}

// History is what became of a job's runs.
type History struct {
	Successes   int       `json:"successes"`
	Failures    int       `json:"failures"`
	LastSuccess time.Time `json:"lastSuccess,omitzero"`
	LastFailure time.Time `json:"lastFailure,omitzero"`
	Runs        []*Run    `json:"-"` // those that are kept, oldest first
}

func (s *Scheduler) write(key string, v any) { s.driver.Write(key, v) }

func (s *Scheduler) storeJob(j *job) { s.write(jobKeys+j.ID, record{j.Job, j.schedules}) }

// remember keeps a run that is over, and forgets the oldest of too many that ended like it.
func (s *Scheduler) remember(j *job, r *Run) {
	h := &j.history
	if r.Result == Success {
		h.Successes, h.LastSuccess = h.Successes+1, r.Completed
	} else {
		h.Failures, h.LastFailure = h.Failures+1, r.Completed
	}
	h.Runs = append(h.Runs, r)
	s.write(pastKeys+j.ID+"/"+r.ID, r)
	s.write(countKeys+j.ID, h)
	like := 0
	for i := len(h.Runs) - 1; i >= 0; i-- {
		if h.Runs[i].Result != r.Result {
			continue
		}
		if like++; like > kept {
			s.write(pastKeys+j.ID+"/"+h.Runs[i].ID, nil)
			h.Runs = slices.Delete(slices.Clone(h.Runs), i, i+1) // readers may hold the old list
		}
	}
}

// load reads what an earlier Scheduler stored.
func (s *Scheduler) load(entries map[string][]byte) error {
	read := func(key string, into any) error {
		if err := json.Unmarshal(entries[key], into); err != nil {
			return fmt.Errorf("stored %s: %w", key, err)
		}
		return nil
	}
	keys := slices.Sorted(maps.Keys(entries))
	for _, key := range keys {
		if strings.HasPrefix(key, jobKeys) {
			var r record
			if err := read(key, &r); err != nil {
				return err
			}
			s.jobs[r.Job.ID] = &job{Job: r.Job, schedules: r.Schedules}
		}
	}
	for _, key := range keys {
		kind, id, _ := strings.Cut(key, "/")
		id, _, _ = strings.Cut(id, "/")
		j, err := s.jobs[id], error(nil)
		switch kind + "/" {
		case clockKeys:
			if j != nil {
				err = read(key, &j.clock)
			}
		case countKeys:
			if j != nil {
				err = read(key, &j.history)
			}
		case pastKeys:
			if r := (&Run{}); j != nil {
				err = read(key, r)
				j.history.Runs = append(j.history.Runs, r)
			}
		case runKeys:
			r := &Run{}
			err = read(key, r)
			s.runs[r.ID] = r
			for _, t := range r.Tasks {
				if t.active() {
					s.tasks[t.ID] = r
					s.driver.Track(t.ID, t.Agent)
				}
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
