package agentapi

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"muster/node/agent"
	"muster/node/agent/state"
	"muster/node/api"
	"muster/node/api/encode"
	"muster/offers/lib/shorten"
	"muster/offers/mesos"
)

// state writes the agent's /state. Mesos: src/slave/http.cpp, Http::state.
func (h *agentAPI) state(w *encode.Writer, s *state.Agent, flags map[string]string) {
	info := s.Agent
	w.Object(func() {
		w.Key("version").Str(mesos.Version)
		w.BuildInfo(h.cfg.Version, flags)
		w.AgentInfo(info)
		w.Key("pid").Str("slave(1)@" + h.cfg.Flags["agent_api"])
		// Report this node as the master, because every node serves the master API. Datadog's agent check queries this
		// host for the cluster name.
		w.Key("master_hostname").Str(info.GetHostname())
		encode.Capabilities(w.Key("capabilities"), agent.Capabilities()) // required by the parsers of Marathon and USI
		w.Key("start_time").Num(float64(s.Started.UnixNano()) / 1e9)
		if s.Drain != nil {
			w.Key("drain_config").Message(s.Drain)
			w.Key("estimated_drain_start_time_seconds").Num(float64(s.DrainStart.UnixNano()) / 1e9)
		}
		w.Key("resources").Resources(info.GetResources())
		w.ReservedResources(info.GetResources())
		reserved, unreserved := encode.ByReservation(allocated(s))
		w.Key("reserved_resources_allocated").Reservations(reserved, false)
		w.Key("unreserved_resources_allocated").Resources(unreserved)
		w.Key("resource_providers").Strs(nil)
		w.Key("flags").Flags(flags)
		w.Key("frameworks").Array(func() { writeFrameworksOf(w, s, true) })
		w.Key("completed_frameworks").Array(func() { writeFrameworksOf(w, s, false) })
	})
}

// allocated returns the total resources of all running or starting tasks and executors.
func allocated(s *state.Agent) (all []*mesos.Resource) {
	for _, t := range s.TopLevelContainers() {
		if !t.Task.GetState().Terminal() {
			all = append(all, t.Task.GetResources()...)
		}
	}
	return all
}

// sandboxes serves /files/debug, which maps virtual paths to directories. A sandbox's virtual path is its real path.
// The dcos CLI uses this to find the sandboxes of tasks.
func (h *agentAPI) sandboxes(w http.ResponseWriter, r *http.Request) error {
	s, names := visibleAgent(h.cfg.Visibility(r), h.agent.State()), h.files.VirtualPaths()
	for _, t := range slices.Concat(s.Tasks, s.Completed) {
		if t.Executor == nil {
			names[t.Directory] = t.Directory
		}
	}
	for _, e := range slices.Concat(s.Executors, s.CompletedExecutors) {
		names[e.Directory] = e.Directory
	}
	return api.WriteValue(w, r, names)
}

// pending writes /containerizer/debug, the containers that are being launched or destroyed. Mesos: src/slave/http.cpp,
// Http::_containerizerDebug.
func (h *agentAPI) pending(w *encode.Writer, s *state.Agent) {
	w.Object(func() {
		w.Key("pending").Array(func() {
			for _, t := range s.TopLevelContainers() {
				operation := ""
				switch {
				case t.ContainerID == "":
					continue
				case phaseOf(t) == queuedTask:
					operation = "launch"
				case t.Running && t.Task.GetState() == mesos.TaskState_TASK_KILLING:
					operation = "destroy"
				default:
					continue
				}
				w.Object(func() {
					w.Key("operation").Str(operation)
					w.Key("args").Object(func() { w.Key("containerId").Str(t.ContainerID) })
				})
			}
		})
	})
}

// phase is the stage of a task's lifecycle on its agent.
type phase int

const (
	queuedTask phase = iota
	launchedTask
	terminatedTask
)

func phaseOf(t *state.Task) phase {
	switch {
	case t.Running:
		return launchedTask
	case t.PID == 0 && t.Task.GetState() == mesos.TaskState_TASK_STAGING:
		return queuedTask
	}
	return terminatedTask
}

// writeFrameworksOf writes tasks grouped by framework and then by executor, in the format of /state.
func writeFrameworksOf(w *encode.Writer, s *state.Agent, live bool) {
	for _, f := range s.Frameworks {
		if hasTasks(s, f) != live {
			continue
		}
		w.Object(func() {
			w.FrameworkInfo(f)
			w.Key("executors").Array(func() { writeExecutorsOf(w, f, s, s.Tasks, s.Executors) })
			w.Key("completed_executors").Array(func() { writeExecutorsOf(w, f, s, s.Completed, s.CompletedExecutors) })
		})
	}
}

func hasTasks(s *state.Agent, f *mesos.FrameworkInfo) bool {
	return slices.ContainsFunc(s.Tasks, func(t *state.Task) bool { return same(t.Framework, f) }) ||
		slices.ContainsFunc(s.Executors, func(e *state.Executor) bool { return same(e.Framework, f) })
}

func same(a, b *mesos.FrameworkInfo) bool { return a.GetId().GetValue() == b.GetId().GetValue() }

// writeExecutorsOf writes a framework's executors. Each command task is listed with a synthetic executor.
func writeExecutorsOf(w *encode.Writer, f *mesos.FrameworkInfo, s *state.Agent, tasks []*state.Task, executors []*state.Executor) {
	for _, t := range tasks {
		if t.Executor == nil && same(t.Framework, f) {
			own := t.Task.GetResources()
			e := &state.Executor{Info: commandExecutor(t), ContainerID: t.ContainerID, Directory: t.Directory}
			writeExecutorOf(w, e, "COMMAND", own, own, []*state.Task{t})
		}
	}
	for _, e := range executors {
		if !same(e.Framework, f) {
			continue
		}
		own := e.Info.GetResources()
		all := slices.Clone(own)
		its := slices.DeleteFunc(slices.Concat(s.Tasks, s.Completed), func(t *state.Task) bool { return !e.HasTask(t) })
		for _, t := range its {
			if !t.Task.GetState().Terminal() {
				all = append(all, t.Task.GetResources()...)
			}
		}
		writeExecutorOf(w, e, cmp.Or(e.Info.GetType(), mesos.ExecutorInfo_CUSTOM).String(), own, all, its)
	}
}

// writeExecutorOf writes one executor with its tasks. The command is included only for queued tasks. Mesos:
// src/slave/http.cpp, ExecutorWriter.
func writeExecutorOf(w *encode.Writer, e *state.Executor, kind string, own, all []*mesos.Resource, tasks []*state.Task) {
	in := func(p phase) []*state.Task {
		return slices.DeleteFunc(slices.Clone(tasks), func(t *state.Task) bool { return phaseOf(t) != p })
	}
	task := func(w *encode.Writer, t *state.Task) { w.Task(t.Task) }
	w.Object(func() {
		w.Key("id").Str(e.Info.GetExecutorId().GetValue())
		w.Key("name").Str(e.Info.GetName())
		w.Key("source").Str(e.Info.GetSource())
		w.Key("container").Str(e.ContainerID)
		w.Key("directory").Str(e.Directory)
		w.Key("resources").Resources(all)
		if len(own) > 0 {
			w.Key("role").Str(encode.AllocatedRole(own))
		}
		w.Labels(e.Info.GetLabels())
		w.Key("type").Str(kind)
		encode.List(w.Key("tasks"), in(launchedTask), task)
		encode.List(w.Key("queued_tasks"), in(queuedTask), func(w *encode.Writer, t *state.Task) {
			w.Object(func() {
				w.TaskFields(t.Task)
				if t.Info.GetCommand() != nil {
					w.Key("command").Command(t.Info.GetCommand())
				}
			})
		})
		encode.List(w.Key("completed_tasks"), in(terminatedTask), task)
	})
}

// commandExecutor returns the executor that Mesos would create for a command task. Mesos: src/slave/slave.cpp,
// Slave::getExecutorInfo.
func commandExecutor(t *state.Task) *mesos.ExecutorInfo {
	return &mesos.ExecutorInfo{
		Command:    cmp.Or(t.Info.GetCommand().Told(), &mesos.CommandInfo{}), // older clients require a command
		ExecutorId: &mesos.ExecutorID{Value: &t.ExecutorID}, FrameworkId: t.Framework.GetId(),
		Name: new(executorName(t)), Source: &t.ExecutorID,
		Container: t.Task.GetContainer(), Labels: t.Task.GetLabels(), Discovery: t.Task.GetDiscovery(),
	}
}

// executorName returns the name of the executor of task t. For a command task, the name includes the beginning of the
// command line, which tools display.
// Mesos: src/slave/slave.cpp, Slave::getExecutorInfo.
func executorName(t *state.Task) string {
	if t.Executor != nil {
		return t.Executor.GetName()
	}
	const most = 15 // maximum length of the command text, in bytes
	c := t.Info.GetCommand()
	text, format := c.GetValue(), "sh -c '%s'"
	if !c.GetShell() {
		text, format = strings.Join(append([]string{text}, c.GetArguments()...), ", "), "[%s]"
	}
	text = shorten.Text(text, most)
	return fmt.Sprintf("Command Executor (Task: %s) (Command: "+format+")", t.ExecutorID, text)
}
