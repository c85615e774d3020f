package projectapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"muster/node/feature"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/projects"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/node/secrets/catalog"
	"muster/offers/mesos"
)

// observeTimeout limits the wait for the schedulers.
const observeTimeout = 30 * time.Second

func (f *Feature) observe(ctx context.Context, project string, affected []string) (projects.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()

	o := NewObservation(project, affected)
	err := f.cfg.Services.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		o.ReadServices(s, now)
		return nil
	})
	if err == nil {
		err = f.cfg.Jobs.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error {
			o.ReadJobs(s)
			return nil
		})
	}
	if err != nil {
		return projects.Cluster{}, feature.WithDefaultStatus(err, http.StatusServiceUnavailable)
	}
	return o.Cluster(ctx, f.cfg.Marathon, f.cfg.Lookup), nil
}

// Observation collects the state of a project's group from the two schedulers.
type Observation struct {
	project  string
	affected []string // IDs

	snapshot marathon.Snapshot
	cluster  projects.Cluster
}

// NewObservation returns an empty Observation. affected is the result of Project.Affected.
func NewObservation(project string, affected []string) *Observation {
	return &Observation{project: project, affected: affected, cluster: projects.Cluster{
		Services: map[string]*projects.Service{}, Jobs: map[string]*projects.Job{}, Stopping: map[string]bool{},
	}}
}

// ReadServices must run on the scheduler's goroutine.
func (o *Observation) ReadServices(s *services.Scheduler, now time.Time) {
	ids := s.Children(projects.Group(o.project))
	o.snapshot = marathon.TakeSnapshot(s, now, ids)
	for _, id := range ids {
		if s.App(id) != nil {
			o.cluster.Services[id] = &projects.Service{Served: s.HasServed(now, id), Misplaced: s.IsMisplaced(id)}
		}
	}
	for _, id := range o.affected {
		o.cluster.Stopping[id] = s.IsBeingDeleted(id)
	}
}

// ReadJobs must run on the scheduler's goroutine, after ReadServices.
func (o *Observation) ReadJobs(s *jobs.Scheduler) {
	prefix := strings.ReplaceAll(projects.Group(o.project)[1:], "/", ".") + "."
	for _, v := range s.JobsWithPrefix(prefix) {
		if !projects.InGroup(o.project, v.ID) {
			continue
		}
		j := &projects.Job{Job: v.Job, Schedules: v.Schedules}
		for i := range v.Runs {
			j.Active = append(j.Active, runOf(&v.Runs[i]))
		}
		if last := v.History.Last(); last != nil {
			j.Last = new(runOf(last))
		}
		o.cluster.Jobs[v.ID] = j
	}
	for id := range s.StoppingJobs() {
		o.cluster.Stopping[id] = true
	}
}

func runOf(r *jobs.Run) projects.Run {
	out := projects.Run{
		ID: r.ID, Running: r.Status() == jobs.Active, Succeeded: r.Result == jobs.Success,
		Message: r.Message, Obstacle: r.Obstacle,
	}
	if len(r.Tasks) > 0 {
		out.Task = r.Tasks[len(r.Tasks)-1].ID
	}
	return out
}

// Cluster returns the result. It must not run on a scheduler's goroutine.
func (o *Observation) Cluster(ctx context.Context, api *marathon.API, lookup catalog.Lookup) projects.Cluster {
	for _, v := range api.Views(ctx, o.snapshot) {
		complete(o.cluster.Services[v.ID], &v)
	}
	o.cluster.Lookup = lookup
	return o.cluster
}

// complete adds the facts of a view to a service.
func complete(sv *projects.Service, v *marathon.App) {
	a := v.Assessment
	sv.App = v.App
	sv.Images = v.Images
	sv.Started = a.Started
	sv.Ready = a.UpToDate
	sv.Serving = a.Ready
	sv.Exits = v.Exited
	sv.FileAgents = v.FileAgents()
	sv.Verdict = a.Verdict
	sv.Canary = v.CanaryStatus
	sv.Changing = len(v.Deployments) > 0
	sv.RolledOut = a.RolledOut
	sv.Progress = a.Progress
	sv.Quarantine = v.Quarantine

	sv.Unplaceable = a.WaitReason == marathon.WaitUnplaceable
	if a.LacksNode() {
		sv.Wait = a.WaitMessage
	}
	if f := v.LastFailure; f != nil {
		reason := fmt.Sprintf("%s (on %s)", cmp.Or(f.Message, f.State), f.Host)
		sv.LastFailure = &projects.Failure{Reason: reason, Task: f.TaskID}
	}

	for _, t := range *v.Tasks {
		task := projects.Task{ID: t.ID, Staged: t.StagedAt}
		task.Unreachable = t.Unresponsive || t.State == mesos.TaskState_TASK_UNREACHABLE.String()
		isCurrent := t.Version >= v.VersionInfo.LastConfigChange && t.State == mesos.TaskState_TASK_RUNNING.String()
		if isCurrent && !task.Unreachable && !t.Ready(v.App) && len(t.Health) > 0 {
			task.Unhealthy = true
			task.Cause = t.Health[0].LastFailureCause
		}
		sv.Tasks = append(sv.Tasks, task)
	}
}
