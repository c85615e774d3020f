package gauges

import (
	"maps"
	"muster/node/master/tally"
	"muster/offers/mesos"
	"muster/offers/view"
	"muster/telemetry/metrics"
)

// Cluster emits the cluster-wide metrics from the leader's view and counters. awaited is the number of tasks on agents
// that have not re-registered yet.
func Cluster(v *view.View, counts tally.Counts, awaited int, emit metrics.Emit) {
	emit("master/tasks_awaited", float64(awaited))
	agentsGauges(v, counts.Replaced, emit)
	frameworksGauges(v, emit)
	eachFrameworkGauges(v, emit)
	operationGauges(v, emit)
	states, ends := map[mesos.TaskState]int{}, v.TerminationCounts()
	for _, t := range v.Tasks() {
		states[t.GetState()]++
		if end, reported := view.TerminationOf(t); reported && t.GetState().Terminal() {
			ends[end]++
		}
	}
	for state, name := range taskGauges {
		emit("master/tasks_"+name, float64(states[state])+float64(v.CompletedCount(state)+counts.Unlaunched[state]))
	}
	// Drop the terminal statuses that came from the master, because counts.Ends already includes them.
	maps.DeleteFunc(ends, func(e view.Termination, _ uint64) bool { return e.Source == mesos.TaskStatus_SOURCE_MASTER })
	maps.Copy(ends, counts.Terminations)
	endGauges(ends, emit)
	emit("master/tasks_unreachable", float64(len(v.UnreachableTasks())))
	emit("master/outstanding_offers", float64(len(v.Offers())))
}

// taskGauges holds the task states for which Mesos has a metric.
var taskGauges = map[mesos.TaskState]string{
	mesos.TaskState_TASK_STAGING: "staging", mesos.TaskState_TASK_STARTING: "starting", mesos.TaskState_TASK_RUNNING: "running",
	mesos.TaskState_TASK_KILLING: "killing", mesos.TaskState_TASK_FINISHED: "finished", mesos.TaskState_TASK_FAILED: "failed",
	mesos.TaskState_TASK_KILLED: "killed", mesos.TaskState_TASK_LOST: "lost", mesos.TaskState_TASK_ERROR: "error",
	mesos.TaskState_TASK_DROPPED: "dropped", mesos.TaskState_TASK_GONE: "gone", mesos.TaskState_TASK_GONE_BY_OPERATOR: "gone_by_operator",
}

func agentsGauges(v *view.View, replaced uint64, emit metrics.Emit) {
	active, linked, total, used, held := 0, 0, amounts{}, amounts{}, amounts{}
	for _, a := range v.Agents() {
		if connected(a) {
			linked++
		}
		if a.GetActive() {
			active++
		}
		total.add(a.GetTotalResources())
		used.add(a.GetAllocatedResources())
		held.add(a.GetAllocatedResources())
		held.add(a.GetOfferedResources())
	}
	for _, name := range []string{"cpus", "mem", "disk"} {
		emit("allocator/mesos/resources/"+name+"/total", total[name])
		emit("allocator/mesos/resources/"+name+"/offered_or_allocated", held[name])
	}
	emit("master/slaves_active", float64(active))
	emit("master/slaves_connected", float64(linked))
	emit("master/slaves_inactive", float64(len(v.Agents())-active))
	emit("master/slaves_disconnected", float64(len(v.Agents())-linked))
	emit("master/slaves_unreachable", float64(len(v.UnreachableAgents())))
	emit("master/slaves_awaited", float64(len(v.RecoveredAgents()))) // not re-registered since the failover
	moves := v.AgentTransitions()
	emit("master/slave_registrations", float64(moves.Registered))
	emit("master/slave_reregistrations", float64(moves.Reregistered))
	emit("master/slave_removals", float64(moves.Unreachable+moves.Removed+moves.NotReregistered))
	emit("master/slave_removals/reason_unhealthy", float64(moves.Unreachable+moves.NotReregistered))
	emit("master/recovery_slave_removals", float64(moves.NotReregistered))
	emit("master/slave_removals/reason_registered", float64(replaced))
	emit("master/slave_removals/reason_unregistered", float64(moves.Removed-min(replaced, moves.Removed)))
	emit("master/slave_shutdowns_scheduled", float64(moves.Unreachable))
	emit("master/slave_shutdowns_completed", float64(moves.Unreachable))
	emit("master/slave_shutdowns_canceled", 0) // shutdowns are immediate, so none are canceled
	emit("master/slave_unreachable_scheduled", float64(moves.Unreachable))
	emit("master/slave_unreachable_completed", float64(moves.Unreachable))
	emit("master/slave_unreachable_canceled", 0)
	amountGauges("master/", total, used, emit)
	roleGauges(v, total, emit)
}

func frameworksGauges(v *view.View, emit metrics.Emit) {
	active, connected := 0, 0
	for _, f := range v.Frameworks() {
		if f.GetActive() {
			active++
		}
		if f.GetConnected() {
			connected++
		}
	}
	emit("master/frameworks_active", float64(active))
	emit("master/frameworks_connected", float64(connected))
	emit("master/frameworks_disconnected", float64(len(v.Frameworks())-connected))
	emit("master/frameworks_inactive", float64(len(v.Frameworks())-active))
}
