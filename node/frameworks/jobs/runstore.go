package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// runRecord is a run as it is stored.
type runRecord struct {
	*Run
	// Base is always true. A leader of 0.7.0 applies deltas only to a record that has it.
	Base bool `json:"base,omitempty"`
}

// delta is an incremental update of a stored run. It holds the tasks that one batch of inputs changed, and the fields
// of the run that depend on the tasks.
type delta struct {
	Tasks    []Task    `json:"tasks,omitempty"`   // new or changed
	Removed  []string  `json:"removed,omitempty"` // task IDs
	RunUntil time.Time `json:"runUntil,omitzero"`
}

// deltaKey returns the key of a run's nth delta. The keys sort in the order in which the deltas apply.
func deltaKey(run string, n int) string { return fmt.Sprintf("%s%s/%06d", deltaPrefix, run, n) }

// runStorage tracks how a run differs from its stored record.
type runStorage struct {
	unsaved bool    // in Scheduler.unsaved
	changes []*task // tasks added, changed or removed since the last call of TakeOutput
	hasBase bool    // the full record is stored, and later changes can be stored as deltas

	deltaKeys  []string
	deltaTasks int // number of task changes in the stored deltas
}

// defaultMinDeltaTasks is the number of tasks from which a run's changes are stored as deltas. A smaller run takes only
// a few kilobytes.
const defaultMinDeltaTasks = 32

// SetMinDeltaTasks replaces that number, so that a test can exercise deltas with small runs.
func (s *Scheduler) SetMinDeltaTasks(n int) { s.minDeltaTasks = n }

// markUnsaved marks a run so that the next call of TakeOutput stores it in full.
func (s *Scheduler) markUnsaved(r *run) {
	r.hasBase = false
	s.queueForStorage(r)
}

// markTaskUnsaved marks a task that was added, changed or removed, so that the next call of TakeOutput stores the
// change.
func (s *Scheduler) markTaskUnsaved(r *run, t *task) {
	if !t.unsaved {
		t.unsaved, r.changes = true, append(r.changes, t)
	}
	s.queueForStorage(r)
}

func (s *Scheduler) queueForStorage(r *run) {
	if !r.unsaved {
		r.unsaved, s.unsaved = true, append(s.unsaved, r)
	}
}

// storeRuns writes the changed runs. When a run's deltas would become as large as its full record, the full record is
// written instead. This keeps the amortized cost of a change constant, and deltas at most double the stored size.
func (s *Scheduler) storeRuns() {
	for _, r := range s.unsaved {
		if r.hasBase && r.deltaTasks+len(r.changes) < r.tasks.len() && r.tasks.len() >= s.minDeltaTasks {
			s.storeDelta(r)
		} else {
			s.storeWholeRun(r)
		}
		for _, t := range r.changes {
			t.unsaved = false
		}
		r.unsaved, r.changes = false, nil
	}
	s.unsaved = nil
}

func (s *Scheduler) storeDelta(r *run) {
	d := delta{RunUntil: r.RunUntil}
	for _, t := range r.changes {
		if r.tasks.byID[t.ID] == nil {
			d.Removed = append(d.Removed, t.ID)
		} else {
			d.Tasks = append(d.Tasks, t.Task)
		}
	}
	key := deltaKey(r.ID, len(r.deltaKeys))
	s.driver.Write(key, d)
	r.deltaKeys, r.deltaTasks = append(r.deltaKeys, key), r.deltaTasks+len(r.changes)
}

func (s *Scheduler) storeWholeRun(r *run) {
	record := runRecord{Run: r.snapshot(), Base: true}
	if r.Result == "" || r.hasActiveTasks() {
		s.driver.Write(runPrefix+r.ID, record)
	} else {
		s.driver.Write(runPrefix+r.ID, nil)
	}
	if r.historyIndex() >= 0 {
		s.driver.Write(pastKey(r.Job, r.ID), record)
	}
	for _, key := range r.deltaKeys {
		s.driver.Write(key, nil)
	}
	r.hasBase, r.deltaKeys, r.deltaTasks = true, nil, 0
}

// storedDeltas maps run IDs to their deltas. It is used only while the Scheduler loads its state.
type storedDeltas map[string]*runDeltas

type runDeltas struct {
	keys   []string
	deltas []delta
}

// load decodes a stored delta. Deltas must be loaded in the order of their keys.
func (all storedDeltas) load(path string, value []byte) error {
	var d delta
	if err := json.Unmarshal(value, &d); err != nil {
		return err
	}
	if err := checkTaskNumbers(d.Tasks); err != nil {
		return err
	}
	id, _, _ := strings.Cut(path, "/")
	if all[id] == nil {
		all[id] = &runDeltas{}
	}
	all[id].keys, all[id].deltas = append(all[id].keys, deltaPrefix+path), append(all[id].deltas, d)
	return nil
}

// decodeRun decodes a run's record and applies its deltas.
func (all storedDeltas) decodeRun(id string, value []byte) (*Run, error) {
	r := &Run{}
	if err := json.Unmarshal(value, r); err != nil {
		return nil, err
	}
	r.ID = id
	if own := all[id]; own != nil {
		r.apply(own.deltas)
	}
	return r, checkTaskNumbers(r.Tasks)
}

func checkTaskNumbers(tasks []Task) error {
	for _, t := range tasks {
		if t.Number < 0 || t.Number >= maxCount {
			return fmt.Errorf("task %s has the invalid number %d", t.ID, t.Number)
		}
	}
	return nil
}

func (r *Run) apply(deltas []delta) {
	positions, removed := make(map[string]int, len(r.Tasks)), map[string]bool{}
	for i, t := range r.Tasks {
		positions[t.ID] = i
	}
	for _, d := range deltas {
		r.RunUntil = d.RunUntil
		for _, t := range d.Tasks {
			if i, known := positions[t.ID]; known {
				r.Tasks[i] = t
			} else {
				positions[t.ID], r.Tasks = len(r.Tasks), append(r.Tasks, t)
			}
		}
		for _, id := range d.Removed {
			removed[id] = true
		}
	}
	r.Tasks = slices.DeleteFunc(r.Tasks, func(t Task) bool { return removed[t.ID] })
}

// adoptDeltas records which of the loaded deltas belong to each run, so that they are deleted when the run is next
// stored. The other deltas are deleted immediately.
func (s *Scheduler) adoptDeltas(all storedDeltas) {
	for id, own := range all { // writes are sorted later, so the map's order has no effect
		if r := s.runs[id]; r != nil {
			r.deltaKeys = own.keys
			continue
		}
		for _, key := range own.keys {
			s.driver.Write(key, nil)
		}
	}
}

func (s *Scheduler) loadRun(id string, value []byte, deltas storedDeltas) error {
	stored, err := deltas.decodeRun(id, value)
	if err == nil {
		s.restoreRun(stored)
	}
	return err
}

func (s *Scheduler) loadPastRun(path string, value []byte, deltas storedDeltas) error {
	jobID, id, _ := strings.Cut(path, "/")
	j := s.jobs[jobID]
	if j == nil {
		return errNoJob
	}
	stored, err := deltas.decodeRun(id, value)
	if err != nil {
		return err
	}
	if stored.Result == "" || stored.Job != jobID {
		return errors.New("the stored entry is not a finished run of this job")
	}
	s.order = max(s.order, stored.Order)
	stored.Items = (&run{Run: *stored, tasks: newTaskTable(Spec{}, stored.Tasks)}).items()
	j.history.Runs = append(j.history.Runs, stored)
	if s.runs[id] == nil && slices.ContainsFunc(stored.Tasks, func(t Task) bool { return t.Lost }) {
		s.restoreRun(stored)
	}
	return nil
}

func (s *Scheduler) restoreRun(stored *Run) {
	r := &run{Run: *stored, job: s.jobs[stored.Job]}
	s.runs[r.ID] = r
	switch {
	case r.job == nil:
		r.template, r.Stopped = &template{def: &Job{ID: r.Job}}, true
	case r.Definition != nil:
		r.template = s.loadTemplate(r.Definition)
	default:
		r.template = r.job.template
	}
	r.tasks, r.Tasks = newTaskTable(r.template.def.Run, stored.Tasks), nil
	r.setRestartDeadline()
	if r.Result == "" {
		s.stats.ActiveRuns++
	}
	if r.job != nil && r.Result == "" {
		r.job.active[r.ID] = r
	} else if r.job != nil {
		r.job.finished[r.ID] = r
	}
}
