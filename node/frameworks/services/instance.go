package services

import (
	"slices"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

// IndexVariable is the environment variable, and the task label, that holds an instance's index.
const IndexVariable = placement.IndexLabel

// Instance is the stored record of one replica of a service and of the replica's latest task. Readers get copies.
type Instance struct {
	Service string `json:"service"`
	Index   int    `json:"index"` // instance index, starting at 0; stable across restarts and updates
	Task    string `json:"task"`  // task ID; a placeholder for a pod, whose real tasks are in Members
	Version string `json:"version"`
	Config  string `json:"config"` // the LastConfigChange of the definition that the task runs

	Agent     string             `json:"agent"`
	Host      string             `json:"host"`
	Region    string             `json:"region,omitempty"`
	Zone      string             `json:"zone,omitempty"`
	Role      string             `json:"role"`
	At        map[string]string  `json:"at,omitempty"` // the agent's value for each constraint field
	Ports     []uint64           `json:"ports,omitempty"`
	Addresses []string           `json:"addresses,omitempty"`
	Volumes   []placement.Volume `json:"volumes,omitempty"`
	// Generation is that of the volumes; 0 stands for the first. See package generation.
	Generation uint64   `json:"generation,omitempty" since:"4"`
	Members    []Member `json:"members,omitempty"` // a pod's containers

	State       string    `json:"state"` // task state; TASK_STAGING until the first status update
	Staged      time.Time `json:"staged"`
	Started     time.Time `json:"started,omitzero"`
	Unreachable time.Time `json:"unreachable,omitzero"` // when the agent was marked unreachable
	Killed      time.Time `json:"killed,omitzero"`      // when the last KILL was sent; the task may still be running

	// RebootWait is how much longer the instance waits for its unreachable agent, which has shut down cleanly.
	RebootWait time.Duration `json:"rebootWait,omitempty" since:"0"`

	Restarts int `json:"restarts,omitempty"` // restarts of an app's task by its agent while that had no leader

	Healthy  *bool       `json:"healthy,omitempty"`  // nil until the first health check result
	Since    time.Time   `json:"since,omitzero"`     // when Healthy last changed
	Failing  bool        `json:"failing,omitempty"`  // too many health checks failed; replacement is due
	Failures int         `json:"-"`                  // consecutive health check failures
	Cause    string      `json:"-"`                  // cause of the last health check failure
	Answered int         `json:"answered,omitempty"` // the last HTTP status of the readiness check
	Ready    bool        `json:"ready,omitempty"`    // the readiness check has succeeded once
	Checked  CheckResult `json:"checked,omitzero"`

	OpenPorts   int  `json:"openPorts,omitempty" since:"0"`   // reported only without health checks
	AwaitsPorts bool `json:"awaitsPorts,omitempty" since:"0"` // not ready until it opens more ports

	Health []HealthResult `json:"health,omitempty"` // one result for each health check of an app

	Dormant bool `json:"dormant,omitempty"` // no task exists, but the index and volumes are kept
	Spare   bool `json:"spare,omitempty"`   // removed by scaling down; volumes are kept for reuse
	Restart bool `json:"restart,omitempty"` // killed by a user; restarts once its task exits
	Wipe    bool `json:"wipe,omitempty"`    // the instance's volumes are to be destroyed

	Lost bool `json:"lost,omitempty" since:"0"` // the node with the volumes is gone; see lost.go
	// ManualRestore disables backup.onLoss, because the latest backup may be invented, or belong to another host.
	ManualRestore bool `json:"manualRestore,omitempty" since:"4"`

	Exit *Exit `json:"exit,omitempty" since:"4"` // set if the restart policy leaves the instance stopped
	// FailedRuns counts the failed commands of this configuration, if the definition has maxRestarts.
	FailedRuns int `json:"failedRuns,omitempty" since:"4"`

	// Unpinned is set if the task's node ignores pinned digests. A Status also sets it for an earlier version without any.
	Unpinned bool `json:"unpinned,omitempty" since:"4"`

	Layer string `json:"layer,omitempty" since:"4"` // ID of the persistent writable layer; see layers.go

	NodeValues *app.NodeValues `json:"nodeValues,omitempty" since:"4"` // nil unless the definition has nodeLabels

	Progress string `json:"-"` // the init step that is running, as the agent describes it

	Backoff Backoff            `json:"backoff,omitzero"`
	MoveTo  string             `json:"moveTo,omitempty"` // the agent to which rebalancing moves the instance
	Shrink  map[string]float64 `json:"shrink,omitempty"` // sizes that the data was found to fit in, by volume path

	// QuotaCost is the stored copy of cost. It is set only in a group that has a quota.
	QuotaCost tenant.Amounts `json:"quotaCost,omitzero" since:"4"`
	cost      tenant.Amounts // what the instance counts towards its group's quota

	KillPending bool `json:"killPending,omitempty"` // kill the old task if its agent reconnects

	// Provisional is true while the instance's volumes are known to hold no data. It is set when the volumes are
	// requested, and cleared as soon as a task may have run on them.
	Provisional bool `json:"provisional,omitempty"`
	// Unverified is set if the framework was torn down while the instance was Provisional. The instance's volumes may
	// then hold data, or may never have been created. The scheduler finds out from the agent's next offers.
	Unverified  bool      `json:"unverified,omitempty"`
	absentSince time.Time // time of the agent's first offer that lacked the unverified volumes

	evacuation   driver.Evacuation // evacuation state of the instance's agent
	agentMissing bool              // the instance has no task, and its agent is unreachable or unknown
	inactive     bool              // value of Inactive when the service was last reconciled

	failedSubstitutes int // replacements that failed since this instance was last healthy; reset by a failover
}

// ID returns the instance ID, which is a prefix of the task ID.
func (i *Instance) ID() string { return placement.InstanceOfTask(i.Task) }

func (i *Instance) resident() bool { return len(i.Volumes) > 0 }

// vacant reports whether the instance is only a placeholder that reserves its index. It has neither a task nor volumes.
func (i *Instance) vacant() bool { return i.Dormant && !i.resident() }

func (i *Instance) running() bool { return i.State == mesos.TaskState_TASK_RUNNING.String() }

// Inactive reports whether the instance must be replaced because its agent has been unreachable for too long. An
// instance with volumes is never inactive.
func (i *Instance) Inactive(now time.Time, a *app.App) bool {
	return i.expires(a) && !now.Before(i.Unreachable.Add(i.RebootWait).Add(replaceAfter(a)))
}

func (i *Instance) expires(a *app.App) bool {
	return !i.Unreachable.IsZero() && !a.UnreachableStrategy.Disabled && !i.resident()
}

// deadline returns when the instance's next timeout expires, or the zero time if it has none.
func (i *Instance) deadline(now time.Time, a *app.App) time.Time {
	switch {
	case i.Dormant:
		if i.Backoff.Until.After(now) {
			return i.Backoff.Until
		}
	case !i.Killed.IsZero():
		return i.Killed.Add(driver.RetryInterval)
	case i.expires(a):
		for _, after := range []time.Duration{replaceAfter(a), seconds(a.UnreachableStrategy.ExpungeAfter)} {
			if t := i.Unreachable.Add(i.RebootWait).Add(after); t.After(now) {
				return t
			}
		}
	}
	return time.Time{}
}

// definitionOf returns the definition that an instance runs. If that version is no longer stored, it returns the
// service's current definition.
func (sv *Service) definitionOf(i *Instance) *app.App {
	if sv.Active != nil && sv.Active.VersionInfo.LastConfigChange == i.Config {
		return sv.Active
	}
	for _, a := range slices.Backward(sv.versions) {
		if a.VersionInfo.LastConfigChange == i.Config {
			return a
		}
	}
	if sv.Active != nil {
		return sv.Active
	}
	return sv.App
}

// ready reports whether an instance can serve requests.
func (sv *Service) ready(i *Instance) bool { return sv.passesChecks(i) || sv.servesUnhealthy(i) }

// passesChecks reports whether an instance is running and has passed the checks of the definition that it was started
// with.
func (sv *Service) passesChecks(i *Instance) bool {
	if !i.running() || i.Dormant || !i.Killed.IsZero() || i.AwaitsPorts {
		return false
	}
	a := sv.definitionOf(i)
	return a != nil && (!HasHealthChecks(a) || i.Healthy != nil && *i.Healthy) && (len(a.ReadinessChecks) == 0 || i.Ready)
}

func (sv *Service) countReady(lists ...[]*Instance) (n int) {
	for _, list := range lists {
		for _, i := range list {
			if sv.ready(i) {
				n++
			}
		}
	}
	return n
}

// index adds an instance to the lookup tables by task ID, and starts reconciling its tasks.
func (s *Scheduler) index(sv *Service, i *Instance) {
	s.tasks[i.Task], sv.Instances[i.Task] = i, i
	sv.locate(i)
	for _, m := range i.Members {
		s.members[m.Task] = i
	}
	i.evacuation = s.driver.Evacuation(i.Agent)
	if !i.Dormant {
		s.track(i, i.live())
	} else if i.resident() {
		s.track(i, i.taskIDs())
	}
}

// locate must be called when one of the service's instances has been added or changed.
func (sv *Service) locate(i *Instance) {
	if before, known := sv.placed.of[i]; known {
		sv.touch(before)
	}
	sv.placed.put(i, location{i.Index, i.Agent})
	sv.touch(sv.placed.of[i])
}

func (s *Scheduler) track(i *Instance, tasks []string) {
	for _, task := range tasks {
		s.driver.Track(task, i.Agent)
	}
}

func (s *Scheduler) untrack(i *Instance) {
	for _, task := range i.taskIDs() {
		s.driver.Untrack(task)
	}
}

// unindex is the inverse of index.
func (s *Scheduler) unindex(sv *Service, i *Instance) {
	delete(s.tasks, i.Task)
	delete(sv.Instances, i.Task)
	sv.touch(sv.placed.of[i])
	sv.placed.remove(i)
	for _, m := range i.Members {
		delete(s.members, m.Task)
	}
	s.untrack(i)
	s.changed[sv.id] = true
}

// deleteInstance removes an instance from the service and from the store. If the instance's task reappears later, the
// task is killed.
func (s *Scheduler) deleteInstance(sv *Service, i *Instance) {
	s.write(instanceKey(i), nil)
	s.deleteIndexCopy(i)
	s.unindex(sv, i)
}

// suspend marks an instance as dormant (without a task), because its task has terminated or has been unreachable for
// too long.
func (s *Scheduler) suspend(sv *Service, i *Instance) {
	s.write(instanceKey(i), nil) // delete the old entry, because a vacant instance is stored under a different key
	if s.untrack(i); i.resident() {
		s.track(i, i.taskIDs())
	}
	i.agentMissing = i.State == mesos.TaskState_TASK_UNREACHABLE.String() || i.State == mesos.TaskState_TASK_UNKNOWN.String()
	i.KillPending = i.agentMissing && !i.Killed.IsZero()
	// Keep the Failing flag if the agent is missing, because the unhealthy task may come back with the agent.
	i.Dormant, i.Restart, i.Failing = true, false, i.Failing && i.agentMissing
	i.Killed, i.Unreachable, i.Healthy = time.Time{}, time.Time{}, nil
	s.storeInstance(i)
	s.changed[sv.id] = true
}

// keepIndex replaces a removed instance with a placeholder that has a new ID. The placeholder ensures that the removed
// instance's index is reused.
func (s *Scheduler) keepIndex(sv *Service, removed *Instance) {
	if removed.Spare {
		return
	}
	task := placement.TaskID(placement.InstanceID(sv.id, s.driver.UUID()), 0)
	i := &Instance{Service: sv.id, Index: removed.Index, Task: task, Dormant: true}
	i.Exit, i.Generation, i.cost = removed.Exit, removed.Generation, removed.cost
	if sv.Active != nil && sv.Active.IsGlobal() && !removed.cutOff() && sv.downForUpdate(removed) {
		// The node still counts as down, so that an update does not stop another node in the meantime.
		i.Agent, i.Host, i.State = removed.Agent, removed.Host, mesos.TaskState_TASK_KILLED.String()
	}
	if removed.Provisional && !removed.Backoff.Until.IsZero() && sv.backsOffAlone(removed) {
		// Each failed first launch replaces the instance, so its successor must continue the backoff.
		i.Backoff, i.Config, i.Version = removed.Backoff, removed.Config, removed.Version
		i.Agent, i.Host = removed.Agent, removed.Host
	}
	s.index(sv, i)
	s.storeInstance(i)
}

// kill requests that an instance's tasks be killed. The converge method repeats the request until the tasks have
// terminated.
func (s *Scheduler) kill(now time.Time, i *Instance) {
	i.Killed = now
	s.storeInstance(i)
	for _, task := range i.live() {
		s.driver.KillWithPolicy(task, i.Agent, s.killPolicy(i))
	}
}

func seconds(s float64) time.Duration { return app.Duration(s) }

// retiring reports whether the instance belongs to no slot, but its task has not terminated yet.
func (i *Instance) retiring() bool { return i.Spare && !i.Dormant }
