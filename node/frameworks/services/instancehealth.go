package services

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/placement"
	"muster/offers/mesos"
)

// InstanceHealth describes an instance that runs on an agent, last ran there, or is waiting to start there.
type InstanceHealth struct {
	Service, Agent string
	Ready          bool   // it passes its checks, or has completed
	Fault          string // why it is failing, or ""
	Task           string // the task whose output explains Fault, if any
}

// InstanceHealths iterates over the instances of all services, in order of service ID.
func (s *Scheduler) InstanceHealths(now time.Time) iter.Seq[InstanceHealth] {
	return func(yield func(InstanceHealth) bool) {
		for _, id := range slices.Sorted(maps.Keys(s.services)) {
			sv := s.services[id]
			if !sv.isService() {
				continue
			}
			for agent, cause := range sv.launchObstacles(now) {
				if !yield(InstanceHealth{Service: id, Agent: agent, Fault: cause}) {
					return
				}
			}
			for _, i := range sv.Instances {
				if i.Agent != "" && (!i.Spare || !i.Dormant) && !yield(sv.healthOf(now, i)) {
					return
				}
			}
		}
	}
}

func (sv *Service) healthOf(now time.Time, i *Instance) InstanceHealth {
	h := InstanceHealth{Service: sv.id, Agent: i.Agent, Ready: sv.passesChecks(i)}
	switch f := sv.recentCrashOf(now, i); {
	case sv.exited(i) && !i.Exit.Failed:
		h.Ready = true
	case sv.exited(i):
		h.Task, h.Fault = i.Exit.Task, cmp.Or(i.Exit.Message, i.State)
	case sv.isLost(i):
		h.Task, h.Fault = failingTask(i), "its volume is lost"
	case i.Healthy != nil && !*i.Healthy:
		h.Task, h.Fault = failingTask(i), cmp.Or(i.Cause, "it fails its health check")
	case f != nil && (!h.Ready || i.Backoff.Delay > seconds(sv.App.BackoffSeconds) || sv.failsRepeatedly()):
		h.Task, h.Fault = f.Task, cmp.Or(f.Message, f.State)
		if id, incarnation := placement.SplitTaskID(f.Task); f.Task == i.Task {
			h.Task = failingTask(i)
		} else if sv.App.Pod != nil {
			h.Task = placement.NewInstance(sv.App, id, incarnation).Members[0]
		}
	case i.Dormant && i.State == mesos.TaskState_TASK_FAILED.String(): // under an earlier leader
		h.Task, h.Fault = failingTask(i), "its task has failed"
	}
	return h
}

// crashExpiry is how long a crash counts against an instance after its restart was due.
const crashExpiry = time.Minute

// recentCrashOf returns the last crash of an instance's configuration on its node, or nil.
func (sv *Service) recentCrashOf(now time.Time, i *Instance) *Failure {
	f := cmp.Or(sv.nodeFailures[i.Agent], sv.LastFailure)
	if f == nil || f.Agent != i.Agent || f.Version < i.Config ||
		!slices.Contains([]string{"TASK_FAILED", "TASK_FINISHED", "TASK_KILLED", "TASK_ERROR"}, f.State) {
		return nil
	}
	if i.Dormant && f.Task == i.Task || now.Sub(f.Time) < max(i.Backoff.Delay, sv.Delay)+crashExpiry {
		return f
	}
	return nil
}

// failingTask returns the ID of an instance's task. For a pod, it prefers a failed or unhealthy container.
func failingTask(i *Instance) string {
	at := slices.IndexFunc(i.Members, func(m Member) bool {
		return m.State == mesos.TaskState_TASK_FAILED.String() || m.Healthy != nil && !*m.Healthy
	})
	return i.TaskIDs()[max(at, 0)]
}
