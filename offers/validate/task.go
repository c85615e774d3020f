package validate

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/resource"
	"muster/offers/task"
)

// LaunchContext holds the framework and agent state against which the tasks of an ACCEPT are validated.
type LaunchContext struct {
	Framework    string                // ID of the framework that launches the tasks
	Tasks        *task.Table           // the framework's current tasks
	Unreachable  map[string]*task.Task // the framework's tasks on unreachable agents, by ID
	Agent        string
	Capabilities mesos.AgentCapabilities
	OnAgent      task.List                 // tasks of all frameworks on the agent
	Executors    map[string]*task.Executor // the framework's executors on the agent, by ID
	Available    resource.Set              // offered resources that the tasks may still use
}

// ValidateTask validates one task of a LAUNCH operation against the agent and the remaining offered resources. The
// checks run in the same order as in Mesos and produce the same messages, because frameworks depend on this behavior.
// Mesos: src/master/validation.cpp, task::validate.
func (p *LaunchContext) ValidateTask(t *task.Prepared) error {
	if err := p.validateTask(t); err != nil {
		return err
	}
	if err := p.validateTaskExecutor(t); err != nil {
		return err
	}
	return require(sharesCgroups(t.Info), "Only tasks in a task group may have 'share_cgroups' set to 'false'")
}

// validateTask performs the task checks that LAUNCH and LAUNCH_GROUP have in common.
func (p *LaunchContext) validateTask(w *task.Prepared) error {
	t := w.Info
	return cmp.Or(
		prefixed("'TaskInfo.task_id': ", ID(t.GetTaskId().GetValue())),
		p.validateUnique(t.GetTaskId().GetValue()),
		p.validateAgent(t),
		require(t.GetKillPolicy().GetGracePeriod().GetNanoseconds() >= 0, "Task's 'kill_policy.grace_period' must be non-negative"),
		require(t.GetMaxCompletionTime().GetNanoseconds() >= 0, "Task's `max_completion_time` must be non-negative"),
		prefixed("Task uses invalid check: ", validateCheck(t.GetCheck())),
		prefixed("Task uses invalid health check: ", validateHealthCheck(t.GetHealthCheck())),
		require(len(t.GetResources()) > 0 || w.ResourcesErr != nil, "Task uses no resources"),
		validateUse("Task", w.Resources, w.ResourcesErr),
		prefixed("Task's `CommandInfo` is invalid: ", validateCommand(t.GetCommand())),
		prefixed("Task's `ContainerInfo` is invalid: ", validateContainer(t.GetContainer())),
		p.validateLimits(w),
		validateCgroupLabel(t),
		prefixed("Task is invalid: ", validateTaskCPUClass(t)),
	)
}

func validateCgroupLabel(t *mesos.TaskInfo) error {
	_, err := tasklabel.ParseCgroup(t)
	return prefixed("Task is invalid: ", err)
}

// sharedWithExecutor returns the resources of a task that must be compatible with those of its executor. A task with
// its own cgroup can be evicted separately, so it may use revocable resources even if its executor does not.
func sharedWithExecutor(w *task.Prepared) resource.Set {
	if tasklabel.CgroupPath(w.Info) != "" {
		return w.Resources.NonRevocable()
	}
	return w.Resources
}

func (p *LaunchContext) validateUnique(id string) error {
	if p.Tasks.Get(id) != nil || p.OnAgent.Get(task.Key{Framework: p.Framework, Task: id}) != nil {
		return mesos.Errorf("Task has duplicate ID: %s", id)
	}
	if p.Unreachable[id] != nil {
		return mesos.Errorf("Task reuses the ID of an unreachable task: %s", id)
	}
	return nil
}

func (p *LaunchContext) validateAgent(t *mesos.TaskInfo) error {
	if id := t.GetAgentId().GetValue(); id != p.Agent {
		return mesos.Errorf("Task uses invalid agent %s while agent %s is expected", id, p.Agent)
	}
	return nil
}

// validateUse validates the resources of a task or executor. readErr is the error from parsing them, if any.
func validateUse(who string, res resource.Set, readErr error) error {
	if readErr != nil {
		return mesos.Errorf("%s uses invalid resources: %v", who, readErr)
	}
	if res.Scalar("gpus")%resource.Milli != 0 {
		return mesos.Errorf("%s uses invalid resources: %v", who, errGPUs)
	}
	if err := uniquePersistence(res); err != nil {
		return mesos.Errorf("%s uses duplicate persistence ID: %v", who, err)
	}
	if err := oneRole(res); err != nil {
		return mesos.Errorf("Invalid %s resources: %v", strings.ToLower(who), err)
	}
	if err := validateNotMixed(res); err != nil {
		return mesos.Errorf("%s mixes revocable and non-revocable resources: %v", who, err)
	}
	return nil
}

const errGPUs = mesos.Error("Invalid 'gpus' resource: The 'gpus' resource must be an unsigned integer")

// uniquePersistence checks that no two volumes of a role have the same ID.
func uniquePersistence(s resource.Set) error {
	return validateNewVolumeIDs(resource.Set{}, s.PersistentVolumes().NonShared().Proto())
}

func oneRole(s resource.Set) error {
	if roles := s.AllocatedRoles(); len(roles) > 1 {
		return mesos.Errorf("The resources have multiple allocation roles ('%s' and '%s') but only one allocation role is allowed",
			roles[1], roles[0])
	}
	return nil
}

// validateNotMixed checks that no resource name is used as both revocable and non-revocable.
func validateNotMixed(s resource.Set) error {
	if s.Plain() {
		return nil
	}
	nonRevocable := s.NonRevocable().Names()
	for _, name := range s.Revocable().Names() {
		if _, both := slices.BinarySearch(nonRevocable, name); both {
			return mesos.Errorf("Cannot use both revocable and non-revocable '%s' at the same time", name)
		}
	}
	return nil
}

func (p *LaunchContext) validateLimits(w *task.Prepared) error {
	limits := w.Info.GetLimits()
	if len(limits) == 0 {
		return nil
	}
	if !p.Capabilities.Has(mesos.AgentInfo_Capability_TASK_RESOURCE_LIMITS) {
		return mesos.Error("Agent is not capable of handling task resource limits")
	}
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		if name != "cpus" && name != "mem" {
			return mesos.Errorf("Only cpus and mem may be included in a task's resource limits, not '%s'", name)
		}
	}
	for _, l := range []struct{ name, noun, article string }{{"cpus", "CPU", "cpu"}, {"mem", "memory", "memory"}} {
		limit, ok := limits[l.name]
		if !ok {
			continue
		}
		request := w.Resources.Scalar(l.name)
		if request == 0 {
			return mesos.Errorf("When a %s limit is specified, a %s request must also be specified", l.noun, l.noun)
		}
		if v := limit.GetValue(); !math.IsInf(v, 1) && !(v*resource.Milli >= float64(request)-0.5) {
			return mesos.Errorf("The %s limit must be greater than or equal to the %s request", l.article, l.article)
		}
	}
	return nil
}

// validateTaskExecutor validates a task's executor, if the task has one. It also checks that the available resources
// are enough for the task and the executor together.
func (p *LaunchContext) validateTaskExecutor(w *task.Prepared) error {
	t, e := w.Info, w.Info.GetExecutor()
	if (e != nil) == (t.Command != nil) {
		return mesos.Error("Task should have at least one (but not both) of CommandInfo or ExecutorInfo present")
	}
	total := w.Resources
	if e != nil {
		if err := p.validateExecutor(e, w.Executor, w.ExecutorErr); err != nil {
			return err
		}
		switch {
		case e.Type != nil && e.GetType() != mesos.ExecutorInfo_CUSTOM:
			return mesos.Error("'ExecutorInfo.type' must be 'CUSTOM'")
		case e.Command == nil:
			return mesos.Error("'ExecutorInfo.command' must be set")
		case !w.Executor.Shared().Empty():
			return mesos.Errorf("Executor resources %s should not contain any shared resources", w.Executor)
		case setsShareCgroups(e):
			return mesos.Error("The 'share_cgroups' field cannot be set to 'true' on executor containers")
		}
		err := p.validateTogether("Task and its executor", "the task", sharedWithExecutor(w), w.Executor)
		if err != nil {
			return err
		}
		if p.Executors[e.GetExecutorId().GetValue()] == nil {
			total = total.Add(w.Executor)
		}
	}
	if !p.Available.Contains(total) {
		return mesos.Errorf("Total resources %s required by task and its executor is more than available %s", total, p.Available)
	}
	return nil
}

// validateTogether validates the combined resources of an executor and its tasks.
func (p *LaunchContext) validateTogether(who, noun string, sets ...resource.Set) error {
	sum := resource.Sum(sets...)
	if err := uniquePersistence(sum); err != nil {
		return mesos.Errorf("%s use duplicate persistence ID: %v", who, err)
	}
	if err := validateNotMixed(sum); err != nil {
		return mesos.Errorf("%s mix revocable and non-revocable resources: %v", who, err)
	}
	if overlapping(sets) {
		return mesos.Errorf("There are overlapping resources in the resources of %s and its executor", noun)
	}
	return nil
}

// overlapping reports whether a range value, such as a port, or a set item appears in more than one of the sets. A
// single set never has duplicates.
func overlapping(sets []resource.Set) bool {
	ranges, items := map[string][]resource.Range{}, map[string][]string{}
	for _, s := range sets {
		for _, name := range s.Names() {
			ranges[name] = append(ranges[name], s.Ranges(name)...)
			items[name] = append(items[name], s.Items(name)...)
		}
	}
	for name, list := range ranges {
		slices.SortFunc(list, func(a, b resource.Range) int { return cmp.Compare(a.Begin, b.Begin) })
		for i := 1; i < len(list); i++ {
			if list[i].Begin <= list[i-1].End {
				return true
			}
		}
		slices.Sort(items[name])
		if len(slices.Compact(items[name])) < len(items[name]) {
			return true
		}
	}
	return false
}
