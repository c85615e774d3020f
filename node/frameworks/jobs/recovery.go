package jobs

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/offers/registry"
)

const (
	recoveryKey = "recovery"
	// reportPeriod is how long a recovered run waits for the nodes to report its tasks.
	reportPeriod = time.Minute

	outcomeUnknown = "the cluster was recovered from an earlier state, and not all tasks are known to have " +
		"succeeded: start the job again if needed"
)

// recovery is the stored record of the last disaster recovery.
type recovery struct {
	Time      time.Time `json:"time"`
	Framework string    `json:"framework"` // the framework ID in the recovered state

	read    int             // number of inventories read in this term
	unowned map[string]Task // by ID; reported tasks that no run can adopt, and that are left running
}

// Recover returns the writes that prepare a recovered state for its first leader. Its active runs, and those that have
// become due since, may already have taken place. Neither launch a task.
func Recover(now time.Time, state *registry.State) ([]*registry.Entry, error) {
	s, err := New([32]byte{}, state.Entries(Store), placement.Policy{Cluster: placement.EmptyCluster{}})
	if err != nil {
		return nil, err
	}
	s.now = now
	for _, r := range sortedRuns(s.runs) {
		if r.Result == "" {
			r.Recovered, r.StartUntil = true, time.Time{}
			s.markUnsaved(r)
		}
	}
	for _, j := range s.jobs {
		if !j.next.IsZero() && !j.next.After(now) {
			s.skipRuns(j, 1+j.trigger.count(j.next, now), "they may have run before the cluster was recovered")
			j.clock.Due = now
			s.storeClock(j)
		}
	}
	s.driver.Write(recoveryKey, recovery{Time: now, Framework: string(state.Entry(Store, "framework"))})
	writes, _, _ := s.TakeOutput()
	return writes, nil
}

func (s *Scheduler) loadRecovery(_ string, value []byte) error {
	s.recovery.unowned = map[string]Task{}
	return json.Unmarshal(value, &s.recovery)
}

// readInventories must run before any event is handled, because an agent's events follow its registration.
func (s *Scheduler) readInventories() {
	r := &s.recovery
	if r.Time.IsZero() {
		return
	}
	for all := s.policy.Inventories(); r.read < len(all); r.read++ {
		node := all[r.read].Node
		for _, id := range all[r.read].JobTasks[r.Framework] {
			s.adoptTask(Task{ID: id, Agent: node.Agent, Host: node.Host, Status: Starting, Staged: s.now})
		}
	}
}

// adoptUnownedTasks is called when a job has been created, which the recovered state may have lacked.
func (s *Scheduler) adoptUnownedTasks() {
	for _, id := range slices.Sorted(maps.Keys(s.recovery.unowned)) {
		t := s.recovery.unowned[id]
		delete(s.recovery.unowned, id)
		s.adoptTask(t)
	}
}

// parseTaskID is the inverse of newInstance.
func parseTaskID(id string) (job, run string, due time.Time, ok bool) {
	job, rest, found := strings.CutLast(id, "_")
	run, _, _ = strings.Cut(rest, ".")
	if !found || len(run) != len(runIDLayout)+runIDLetters {
		return "", "", due, false
	}
	due, err := time.Parse(runIDLayout, run[:len(runIDLayout)])
	return job, run, due, err == nil
}

// adoptTask adds a reported task to its run, if the task was launched between the snapshot and the recovery.
func (s *Scheduler) adoptTask(t Task) {
	jobID, runID, due, ok := parseTaskID(t.ID)
	if !ok || s.tasks[t.ID] != nil || due.Sub(s.recovery.Time) > clockCorrection {
		return
	}
	j, r := s.jobs[jobID], s.runs[runID]
	switch {
	case r != nil && (!r.Recovered || r.Stopped || r.tasks.byID[t.ID] != nil):
	case r != nil && r.Result == "":
		s.addAdoptedTask(r, t)
	case r != nil || j == nil:
		s.recovery.unowned[t.ID] = t
	case j.history.index(runID) < 0:
		r = s.addRun(j, runID)
		r.Recovered, r.Created, r.Parameters, r.awaitUntil = true, due, nil, s.now.Add(reportPeriod)
		s.addAdoptedTask(r, t)
	default:
		if past := j.history.Runs[j.history.index(runID)]; past.Recovered && !past.Stopped {
			s.recovery.unowned[t.ID] = t
		}
	}
}

// addAdoptedTask gives a task a slot of its own, because nodes do not report task numbers.
func (s *Scheduler) addAdoptedTask(r *run, t Task) {
	t.Number = slices.Index(r.tasks.states, slotEmpty.index())
	if t.Number < 0 {
		t.Number = len(r.tasks.slots)
	}
	if limit := r.spec().MaxRunTime; limit > 0 && r.RunUntil.IsZero() {
		r.RunUntil = s.now.Add(definition.Duration(limit))
	}
	s.trackTask(r, r.tasks.add(t))
	s.driver.TrackAndReconcile(s.now, t.ID, t.Agent)
	s.markChanged(r)
}

// advanceRecoveredRun lets the remaining tasks of a run finish, and launches no others.
func (s *Scheduler) advanceRecoveredRun(r *run) {
	if r.hasActiveTasks() || s.now.Before(r.awaitUntil) {
		s.armRunTimer(r)
	} else {
		s.finishRun(r, Failed, outcomeUnknown)
	}
}
