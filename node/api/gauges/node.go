package gauges

import (
	"math"

	"golang.org/x/sys/unix"

	"muster/node/agent/state"
	"muster/offers/mesos"
	"muster/telemetry"
	"muster/telemetry/metrics"
)

// System emits the machine's metrics, which Mesos metric collectors chart for each node. Mesos:
// 3rdparty/libprocess/include/process/system.hpp.
func System(emit metrics.Emit) {
	if m, err := telemetry.ReadMachine(nil); err == nil {
		emit("system/cpus_total", float64(m.CPUs))
	}
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return
	}
	for i, name := range []string{"1min", "5min", "15min"} {
		emit("system/load_"+name, float64(info.Loads[i])/(1<<16))
	}
	emit("system/mem_total_bytes", float64(info.Totalram)*float64(info.Unit))
	emit("system/mem_free_bytes", float64(info.Freeram)*float64(info.Unit))
}

// Agent emits the metrics of one agent. cpus and mem (in bytes) are the revocable resources that it offers.
func Agent(s *state.Agent, cpus, mem float64, emit metrics.Emit) {
	registered := 0.0
	if s.Registered {
		registered = 1
	}
	emit("slave/registered", registered)
	unusable := 0.0
	if s.Counts.DiskUnusable {
		unusable = 1
	}
	emit("slave/disk_unusable", unusable)
	emit("slave/volumes_unavailable", float64(s.UnavailableVolumes))
	emit("slave/container_launch_errors", float64(s.Counts.LaunchFailures))
	emit("containerizer/mesos/container_destroy_errors", float64(s.Counts.DestroyFailures))
	executorGauges(s.TopLevelContainers(), emit)
	emit("slave/frameworks_active", float64(len(s.Frameworks)))
	updates := uint64(0)
	for _, n := range s.Counts.Updates {
		updates += n
	}
	emit("slave/valid_status_updates", float64(updates))
	emit("slave/invalid_status_updates", float64(s.Counts.InvalidUpdates))
	emit("slave/valid_framework_messages", float64(s.Counts.MessagesDelivered))
	emit("slave/invalid_framework_messages", float64(s.Counts.MessagesDropped))
	emit("slave/executors_terminated", float64(s.Counts.ExecutorsTerminated))
	emit("slave/recovery_time_secs", s.Counts.Recovery.Seconds())
	emit("slave/recovery_errors", 0) // an agent that cannot read its checkpoints does not start
	states := map[mesos.TaskState]int{}
	for _, t := range s.Tasks {
		states[t.Task.GetState()]++
	}
	for state, name := range taskGauges {
		n := float64(states[state])
		if count, ended := s.Counts.Updates[state]; ended && state.Terminal() {
			n = float64(count)
		}
		emit("slave/tasks_"+name, n)
	}
	total, used := amounts{}, amounts{}
	total.add(s.Agent.GetResources())
	total["cpus_revocable"], total["mem_revocable"] = cpus, mem/(1<<20)
	for _, t := range s.TopLevelContainers() {
		if t.Running {
			used.add(t.Task.GetResources())
		}
	}
	amountGauges("slave/", total, used, emit)
}

// executorGauges emits the number of executors in each state. Command tasks count as executors.
func executorGauges(units []*state.Task, emit metrics.Emit) {
	registering, running, terminating := 0, 0, 0
	for _, t := range units {
		switch {
		case t.Task.GetState() == mesos.TaskState_TASK_KILLING:
			terminating++
		case t.Running:
			running++
		case !t.Task.GetState().Terminal():
			registering++
		}
	}
	emit("slave/executors_registering", float64(registering))
	emit("slave/executors_running", float64(running))
	emit("slave/executors_terminating", float64(terminating))
}

// amounts holds resource totals by name, rounded to thousandths. The names of revocable resources have the suffix
// _revocable.
type amounts map[string]float64

func (s amounts) add(list []*mesos.Resource) {
	for _, r := range list {
		name := r.GetName()
		if r.Revocable != nil {
			name += "_revocable"
		}
		s[name] = math.Round((s[name]+r.GetScalar().GetValue())*1000) / 1000
	}
}

func amountGauges(prefix string, total, used amounts, emit metrics.Emit) {
	for _, name := range []string{"cpus", "gpus", "mem", "disk"} {
		for _, name := range []string{name, name + "_revocable"} {
			emit(prefix+name+"_total", total[name])
			emit(prefix+name+"_used", used[name])
			percent := 0.0
			if total[name] > 0 {
				percent = used[name] / total[name]
			}
			emit(prefix+name+"_percent", percent)
		}
	}
}
