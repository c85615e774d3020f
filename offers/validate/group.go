package validate

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/task"
)

// These are the minimum resources of a task group's executor.
const (
	minExecutorCPUs = resource.Milli / 100
	minExecutorMem  = 32 * resource.Milli
)

// ValidateGroup validates a task group. If any part of the group is invalid, the whole group is rejected. Mesos:
// src/master/validation.cpp, task::group::validate.
func (p *LaunchContext) ValidateGroup(g *task.Group) error {
	seen := map[string]bool{}
	for _, w := range g.Tasks {
		id := w.Info.GetTaskId().GetValue()
		err := p.validateGroupTask(w)
		if err == nil && seen[id] {
			err = mesos.Errorf("Task has duplicate ID: %s", id)
		}
		if err != nil {
			return mesos.Errorf("Task '%s' is invalid: %v", id, err)
		}
		seen[id] = true
	}
	return cmp.Or(p.validateExecutor(g.Executor, g.Resources, g.ResourcesErr), p.validateGroupExecutor(g), p.validateSharing(g))
}

func (p *LaunchContext) validateGroupTask(w *task.Prepared) error {
	if err := p.validateTask(w); err != nil {
		return err
	}
	c, h := w.Info.GetContainer(), w.Info.GetHealthCheck().GetType()
	switch {
	case len(c.GetNetworkInfos()) > 0 && (h == mesos.HealthCheck_HTTP || h == mesos.HealthCheck_TCP):
		return mesos.Error("HTTP and TCP health checks are not supported for nested containers not joining parent's network")
	case c.GetType() == mesos.ContainerInfo_DOCKER && c != nil:
		return mesos.Error("Docker ContainerInfo is not supported on the task")
	case len(w.Info.GetLimits()) > 0 && sharesCgroups(w.Info):
		return mesos.Error("Resource limits may only be set for tasks within a task group when the 'share_cgroups' field is set to 'false'.")
	}
	return nil
}

// sharesCgroups reports whether a task in a group shares its executor's cgroups, which is the default.
func sharesCgroups(t *mesos.TaskInfo) bool {
	l := t.GetContainer().GetLinuxInfo()
	return l == nil || l.ShareCgroups == nil || l.GetShareCgroups()
}

func (p *LaunchContext) validateGroupExecutor(g *task.Group) error {
	e, id := g.Executor, g.Executor.GetExecutorId().GetValue()
	switch {
	case e.Type == nil:
		return mesos.Error("'ExecutorInfo.type' must be set")
	case e.GetType() == mesos.ExecutorInfo_UNKNOWN:
		return mesos.Error("Unknown executor type")
	case e.Container != nil && e.GetContainer().GetType() == mesos.ContainerInfo_DOCKER:
		return mesos.Error("Docker ContainerInfo is not supported on the executor")
	}
	for _, w := range g.Tasks {
		if !proto.Equal(w.Info.GetExecutor(), e) {
			return mesos.Errorf("The `ExecutorInfo` of task '%s' is different from executor '%s'", w.Info.GetTaskId().GetValue(), id)
		}
	}
	switch res := g.Resources; {
	case res.Scalar("cpus") < minExecutorCPUs:
		return mesos.Errorf("Executor '%s' uses less CPUs (%s) than the minimum required (0.01)", id, formatScalar(res, "cpus"))
	case res.Scalar("mem") < minExecutorMem:
		return mesos.Errorf("Executor '%s' uses less memory (%s) than the minimum required (32MB)", id, formatScalar(res, "mem"))
	case res.Scalar("disk") == 0:
		return mesos.Errorf("Executor '%s' uses no disk", id)
	}
	sets, shared := []resource.Set{g.Resources}, []resource.Set{g.Resources}
	for _, w := range g.Tasks {
		sets, shared = append(sets, w.Resources), append(shared, sharedWithExecutor(w))
	}
	if err := p.validateTogether("Task group and executor", "the task group", shared...); err != nil {
		return err
	}
	if p.Executors[id] != nil {
		sets = sets[1:]
	}
	if total := combinedUse(sets); !p.Available.Contains(total) {
		return mesos.Errorf("Total resources %s required by task group and its executor are more than available %s", total, p.Available)
	}
	return nil
}

// combinedUse returns the total of the given resource sets. A shared volume counts only once, even if several sets
// contain it.
func combinedUse(sets []resource.Set) resource.Set {
	return resource.Sum(sets...).NonShared().Add(sharedOnce(sets))
}

// sharedOnce returns the shared volumes that the given sets contain. The number of copies of each volume is the maximum
// over the sets, not the sum.
func sharedOnce(sets []resource.Set) resource.Set {
	if len(sets) < 2 {
		return resource.Sum(sets...).Shared()
	}
	a, b := sharedOnce(sets[:len(sets)/2]), sharedOnce(sets[len(sets)/2:])
	return a.Add(b.Sub(a))
}

// formatScalar formats the amount of the named scalar, or returns "None" if it is zero.
func formatScalar(s resource.Set, name string) string {
	if v := s.Scalar(name); v != 0 {
		return fmt.Sprint(float64(v) / resource.Milli)
	}
	return "None"
}

// setsShareCgroups reports whether an executor sets share_cgroups to true. Only tasks are allowed to set this field to
// true.
func setsShareCgroups(e *mesos.ExecutorInfo) bool {
	l := e.GetContainer().GetLinuxInfo()
	return l != nil && l.ShareCgroups != nil && l.GetShareCgroups()
}

// validateSharing checks that the tasks of an executor agree on share_cgroups. Either all tasks share the executor's
// cgroups, or none does.
func (p *LaunchContext) validateSharing(g *task.Group) error {
	if setsShareCgroups(g.Executor) {
		return mesos.Error("The 'share_cgroups' field cannot be set to 'true' on executor containers")
	}
	shares := sharesCgroups(g.Tasks[0].Info)
	differ := false
	for _, w := range g.Tasks[1:] {
		differ = differ || sharesCgroups(w.Info) != shares
	}
	for _, t := range p.OnAgent {
		if t.Framework == p.Framework && t.ExecutorID == g.Executor.GetExecutorId().GetValue() {
			differ = differ || sharesCgroups(&mesos.TaskInfo{Container: t.Msg.GetContainer()}) != shares
		}
	}
	if differ {
		return mesos.Error("If set, the value of 'share_cgroups' must be the same for all tasks in each task group and under a single executor")
	}
	return nil
}
