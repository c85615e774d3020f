package simulation

import (
	"encoding/json"
	"slices"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// jobModel is the expected state of a job. Points in time in jobModel and runModel are expressed as batch numbers, so
// that clock changes cannot affect their order.
type jobModel struct {
	definition       *jobs.Job // the definition after the last stored batch
	definedAt        uint64    // when the definition last changed
	lastRun          uint64    // when a run was last created
	lastAuto         uint64    // when a run was last created without a user's request
	succeeded        uint64    // when a run last succeeded
	failed           uint64    // when a run last failed
	successes        int
	due              map[string]bool // the times for which the schedule has created a run
	injected         bool            // the definition simulates an earlier release and may be invalid
	hadParallelTasks bool
	mayHang          bool // some definition of this job produces runs that may never finish
}

type runModel struct {
	job     string
	manual  bool
	created uint64 // 0 until the run is stored
	result  string
}

// newJobScheduler returns a jobs scheduler that stores deltas even for small runs, because all generated runs are
// small.
func newJobScheduler(seed [32]byte, entries map[string][]byte, p placement.Policy) (*jobs.Scheduler, error) {
	s, err := jobs.New(seed, entries, p)
	if err == nil {
		s.SetMinDeltaTasks(0)
	}
	return s, err
}

func (w *world) jobScheduler() *jobs.Scheduler { return w.jobs.core.(*jobs.Scheduler) }

func (w *world) jobModel(id string) *jobModel {
	if w.jobModels[id] == nil {
		w.jobModels[id] = &jobModel{due: map[string]bool{}}
	}
	return w.jobModels[id]
}

func (w *world) jobRequest(do func(s *jobs.Scheduler, now time.Time) error) {
	w.jobs.enqueue(func(b *batch) {
		w.checkRejection(do(w.jobScheduler(), b.now))
	})
}

// defineJob creates or replaces a job.
func (w *world) defineJob(st step) {
	w.jobRequest(func(s *jobs.Scheduler, now time.Time) error {
		job, schedules, err := w.parseJob([]byte(st.body))
		if err != nil {
			return err
		}
		if _, err := s.Job(job.ID); err != nil {
			return s.Create(now, job, schedules...)
		}
		return s.Replace(now, job, schedules)
	})
}

// parseJob parses a job definition with an optional list of "schedules", and records it in the model.
func (w *world) parseJob(text []byte) (*jobs.Job, []jobs.Schedule, error) {
	var fields map[string]json.RawMessage
	var list []json.RawMessage
	mustDecode(string(text), &fields)
	if fields["schedules"] != nil {
		mustDecode(string(fields["schedules"]), &list)
		delete(fields, "schedules")
	}

	job, err := jobs.ParseJob(must(json.Marshal(fields)))
	if err != nil {
		return nil, nil, err
	}
	schedules := make([]jobs.Schedule, len(list))
	for i, body := range list {
		schedules[i], err = jobs.ParseSchedule(body)
		if err != nil {
			return nil, nil, err
		}
	}

	m := w.jobModel(job.ID)
	m.hadParallelTasks = m.hadParallelTasks || job.Run.Count > 1
	m.mayHang = m.mayHang || !alwaysEnds(job.Run)
	return job, schedules, nil
}

func (w *world) startJob(st step) {
	w.jobRequest(func(s *jobs.Scheduler, now time.Time) error {
		r, err := s.Start(now, st.args[0], nil)
		if err == nil {
			w.runs[r.ID] = &runModel{job: r.Job, manual: true}
		}
		return err
	})
}

func (w *world) stopJob(st step) {
	w.jobRequest(func(s *jobs.Scheduler, now time.Time) error {
		v, err := s.Job(st.args[0])
		if err != nil || len(v.Runs) == 0 {
			return err
		}
		return s.Stop(now, v.ID, v.Runs[0].ID)
	})
}

func (w *world) deleteJob(st step) {
	w.jobRequest(func(s *jobs.Scheduler, now time.Time) error {
		_, err := s.Delete(now, st.args[0], true)
		if err == nil {
			clear(w.jobModel(st.args[0]).due)
		}
		return err
	})
}

// clockStepped updates the model after a clock change. As the manual documents, a schedule may repeat a run if the
// clock is set back by more than three hours.
func (w *world) clockStepped(by time.Duration) {
	if w.setBack -= min(by, 0); w.setBack > 2*time.Hour {
		for _, m := range w.jobModels {
			m.due = nil
		}
	}
}

// observeJobs checks the invariants after the jobs scheduler has stored a batch.
func (w *world) observeJobs(b *batch) {
	if w.oracle != nil && w.oracle.restored { // the runs have gone back in time, which invalidates their model
		w.recordLaunches(b, "METRONOME_JOB_ID", func(*attempt) {})
		return
	}

	// Collect the task attempts that finished in this batch. The scheduler may already have launched replacements for
	// them.
	finished := map[*attempt]bool{}
	w.recordUpdates(b, func(a *attempt) {
		finished[a] = finished[a] || !a.finished && a.reports[0].state == mesos.TaskState_TASK_FINISHED
		a.finished = a.finished || finished[a]
	})
	w.recordLaunches(b, "METRONOME_JOB_ID", func(a *attempt) { w.checkRetry(a, finished) })
	if len(b.writes) == 0 {
		return
	}
	now, views := w.nextSerial(), w.jobScheduler().Jobs()
	var created []jobs.Run
	note := func(r *jobs.Run) *runModel {
		if w.runs[r.ID] == nil {
			w.runs[r.ID] = &runModel{job: r.Job}
		}
		m := w.runs[r.ID]
		if m.created == 0 {
			m.created, created = now, append(created, *r)
		}
		return m
	}
	for _, v := range views {
		m := w.jobModel(v.ID)
		if m.definition == nil || !slices.Equal(m.definition.Dependencies, v.Dependencies) {
			m.definedAt = now
		}
		m.definition = v.Job
		for i := range v.Runs {
			note(&v.Runs[i])
		}
		for _, r := range v.History.Runs {
			w.recordResult(now, r, note(r))
		}
		if v.History.Successes > m.successes {
			w.fail("job-once", "job %s counts %d successes, but only %d runs succeeded",
				v.ID, v.History.Successes, m.successes)
		}
	}
	for _, r := range created {
		w.checkTrigger(now, r, views)
	}
	for id, m := range w.jobModels {
		if !slices.ContainsFunc(views, func(v jobs.View) bool { return v.ID == id }) {
			m.definition = nil
		}
	}
}

func (a *attempt) run() string { return a.env["METRONOME_RUN_ID"] }

func (a *attempt) number() string { return a.env["MUSTER_TASK_NUMBER"] }

// checkRetry checks that a run's task is restarted only after the scheduler was notified that the task failed or was
// lost. A successful task may run again only if its run restarts together.
func (w *world) checkRetry(next *attempt, justFinished map[*attempt]bool) {
	together := next.env["MUSTER_FIRST_TASK_HOST"] != ""
	for _, a := range w.byOwner[next.owner] {
		if a.run() != next.run() || a.number() != next.number() {
			continue
		}
		switch {
		case a.finished && !together && !a.superseded && !(a.wasLost && justFinished[a]):
			w.fail("job-once", "run %s of %s starts again although task %s has succeeded", a.run(), a.owner, a.id)
		case !a.wasLost && !a.reports[0].state.Terminal():
			w.fail("job-once", "run %s of %s starts again although task %s may be running", a.run(), a.owner, a.id)
		}
		a.superseded = true
	}
}

// recordResult checks that a run which is reported as successful really succeeded, and that its result does not change
// later.
func (w *world) recordResult(now uint64, r *jobs.Run, m *runModel) {
	if m.result == r.Result {
		return
	}
	if m.result == jobs.Success {
		w.fail("job-once", "run %s of %s had succeeded and is now %s", r.ID, r.Job, r.Result)
	}
	job := w.jobModel(r.Job)
	if m.result = r.Result; r.Result != jobs.Success {
		job.failed = now
		return
	}
	job.succeeded = now
	job.successes++
	if !slices.ContainsFunc(w.byOwner[r.Job], func(a *attempt) bool {
		return a.run() == r.ID && a.process != nil && a.process.state == mesos.TaskState_TASK_FINISHED
	}) {
		w.fail("job-once", "run %s of %s counts as successful, but none of its tasks has succeeded", r.ID, r.Job)
	}
}

// checkTrigger checks that every new run has a cause: a user's request, a due time of the schedule, or the success of
// its dependencies.
func (w *world) checkTrigger(now uint64, r jobs.Run, views []jobs.View) {
	m := w.jobModel(r.Job)
	previous := m.lastAuto
	if m.lastRun = now; w.runs[r.ID].manual {
		return
	}
	if m.lastAuto = now; m.definedAt == now {
		return // the definition that created the run is unknown
	}
	if len(m.definition.Dependencies) == 0 {
		due := r.ID[:len("20060102150405")]
		if m.due[due] {
			w.fail("job-once", "job %s runs twice for %s", r.Job, due)
		}
		if m.due != nil {
			m.due[due] = true
		}
	}
	for _, d := range m.definition.Dependencies {
		// Accept a dependency that succeeded in the same batch in which the previous run was created, because the order
		// of events within a batch is unknown.
		if p := w.jobModel(d.ID); p.succeeded == 0 || p.succeeded < previous {
			w.fail("dependency", "job %s runs although %s has not succeeded since its last run", r.Job, d.ID)
		}
		parent := views[slices.IndexFunc(views, func(v jobs.View) bool { return v.ID == d.ID })]
		if len(m.definition.Dependencies) > 1 && w.jobModel(d.ID).succeeded != now &&
			slices.ContainsFunc(parent.Runs, func(r jobs.Run) bool { return w.runs[r.ID].created < now }) {
			w.fail("dependency", "job %s runs while its parent %s is running", r.Job, d.ID)
		}
	}
}
