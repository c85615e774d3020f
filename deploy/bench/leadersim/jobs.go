package leadersim

import (
	"fmt"
	"strconv"

	"muster/node/frameworks/jobs"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/registry"
)

const (
	jobID    = "batch"
	jobNodes = 50 // with capacity for eight tasks each
)

// jobCore is the job scheduler, with its cluster.
type jobCore struct {
	*jobs.Scheduler
	cluster *cluster
}

func startJobs(c *cluster) (j *jobCore) {
	c.start(jobNodes, func(l *leader) core {
		j = newJobCore(l)
		return j
	})
	return j
}

func newJobCore(l *leader) *jobCore {
	s, err := jobs.New(l.seed(), nil, l.policy(jobs.Store))
	l.check(err)
	return &jobCore{s, l.cluster}
}

func (j *jobCore) finishStep() ([]*registry.Entry, []*scheduler.Call) {
	writes, calls, _ := j.TakeOutput()
	j.cluster.expect("quarantined jobs", len(j.Problems()), 0)
	return writes, calls
}

// complete creates a job with further fields, starts runs of it, and waits for them. It returns the last run's ID.
func (j *jobCore) complete(runs int, fields string) (last string) {
	c := j.cluster
	job, err := jobs.ParseJob(fmt.Appendf(nil, `{"id": %q, "run": {"cmd": "work", "cpus": 1, "mem": 32, %s}}`, jobID, fields))
	c.check(err)
	c.leader.runner.do(func() {
		c.check(j.Create(c.now, job))
		for range runs {
			run, err := j.Start(c.now, jobID, nil)
			c.check(err)
			last = run.ID
		}
	})
	c.await("the runs to finish", func() bool { return j.Stats().ActiveRuns == 0 })
	return last
}

// JobItems measures one run of a job with many items. Every twentieth item fails all of its three attempts.
func JobItems(items int) (Cost, error) {
	const failEvery, attempts = 20, 3
	failing := map[string]bool{}
	for n := 0; n < items; n += failEvery {
		failing[strconv.Itoa(n)] = true
	}
	c := newCluster(func(t *mesos.TaskInfo) mesos.TaskState {
		for _, v := range t.GetCommand().GetEnvironment().GetVariables() {
			if v.GetName() == "MUSTER_TASK_NUMBER" && failing[v.GetValue()] {
				return mesos.TaskState_TASK_FAILED
			}
		}
		return mesos.TaskState_TASK_FINISHED
	})
	j := startJobs(c)
	return c.measure("items", func() int {
		id := j.complete(1, fmt.Sprintf(`"count": %d, "restart": {"policy": "ON_FAILURE", "attempts": %d}`, items, attempts))
		run, err := j.Progress(jobID, id)
		c.check(err)
		c.expect("successful items", run.Items.Succeeded, items-len(failing))
		c.expect("failed items", len(run.Items.Failed), len(failing))
		c.expect("launches", c.counts.launched, items+(attempts-1)*len(failing))
		return items
	})
}

// ConstrainedRuns measures a backlog of runs of a job with the constraint hostname UNIQUE.
func ConstrainedRuns(runs int) (Cost, error) {
	c := newCluster(func(*mesos.TaskInfo) mesos.TaskState { return mesos.TaskState_TASK_FINISHED })
	j := startJobs(c)
	return c.measure("runs", func() int {
		j.complete(runs, `"placement": {"constraints": [{"attribute": "hostname", "operator": "UNIQUE"}]}`)
		c.expect("successful runs", j.Stats().Succeeded, runs)
		c.expect("launches", c.counts.launched, runs)
		return runs
	})
}
