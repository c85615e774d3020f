package gauges

import (
	"net/url"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"muster/node/master/tally"
	"muster/offers"
	"muster/offers/capability"
	"muster/offers/mesos"
	"muster/offers/mesos/scheduler"
	"muster/offers/view"
	"muster/telemetry/metrics"
)

// LeaderCounters emits the leader's message and per-framework counters.
func LeaderCounters(c tally.Counts, emit metrics.Emit) {
	countedGauges(c.Frameworks, emit)
	messageGauges(c, emit)
}

// countedGauges emits the message counters of each framework. Messages that the rate limit rejects count as received
// but not as processed.
// Mesos: src/master/metrics.cpp, FrameworkMetrics.
func countedGauges(frameworks []tally.Framework, emit metrics.Emit) {
	received, refused := map[string]uint64{}, map[string]uint64{}
	for _, f := range frameworks {
		info, prefix := f.Info, frameworkPrefix(f.Info)
		// Emit each metric under two prefixes. The first is for compatibility with muster release d70ddfb.
		for _, prefix := range []string{"master/frameworks/" + url.PathEscape(info.GetName()) + "." + info.GetId().GetValue() + "/", prefix} {
			emit(prefix+"calls", float64(f.TotalCalls()))
			emit(prefix+"calls_throttled", float64(f.Throttled))
			for call, n := range f.Calls {
				emit(prefix+"calls/"+strings.ToLower(call.String()), float64(n))
			}
		}
		emitKinds(prefix+"calls/", f.Calls, scheduler.Call_UNKNOWN, emit)
		emit(prefix+"events", float64(f.TotalEvents()))
		emitKinds(prefix+"events/", f.Events, scheduler.Event_UNKNOWN, emit)
		emit(prefix+"operations", float64(f.TotalOperations()))
		emitKinds(prefix+"operations/", f.Operations, mesos.Offer_Operation_UNKNOWN, emit)
		emit(prefix+"offers/sent", float64(f.Offers.Sent))
		emit(prefix+"offers/accepted", float64(f.Offers.Accepted))
		emit(prefix+"offers/declined", float64(f.Offers.Declined))
		emit(prefix+"offers/rescinded", float64(f.Offers.Rescinded))
		if p := info.GetPrincipal(); p != "" {
			received[p] += f.TotalCalls()
			refused[p] += f.Throttled
		}
	}
	for p, n := range received {
		emit("frameworks/"+p+"/messages_received", float64(n))
		emit("frameworks/"+p+"/messages_processed", float64(n-refused[p]))
	}
}

// kind is a Mesos protobuf enum.
type kind interface {
	~int32
	comparable
	Descriptor() protoreflect.EnumDescriptor
}

// emitKinds emits a count, even if it is zero, for every enum value except unknown.
func emitKinds[K kind](prefix string, counts map[K]uint64, unknown K, emit metrics.Emit) {
	values := unknown.Descriptor().Values()
	for i := range values.Len() {
		if v := values.Get(i); v.Number() != protoreflect.EnumNumber(unknown) {
			emit(prefix+strings.ToLower(string(v.Name())), float64(counts[K(v.Number())]))
		}
	}
}

// messageGauges emits the number of messages that the leader has received, by type and validity.
func messageGauges(c tally.Counts, emit metrics.Emit) {
	for _, name := range tally.MessageNames {
		emit("master/messages_"+name, float64(c.Messages[name]))
	}
	for _, name := range tally.ValidatedMessages {
		emit("master/valid_"+name, float64(c.Messages["valid_"+name]))
		emit("master/invalid_"+name, float64(c.Messages["invalid_"+name]))
	}
}

// endGauges emits the number of terminated tasks by state, source and reason. The combinations that Mesos lists in
// docs/monitoring.md are emitted even if they are zero.
func endGauges(ends map[view.Termination]uint64, emit metrics.Emit) {
	documented := []view.Termination{
		{State: mesos.TaskState_TASK_LOST, Source: mesos.TaskStatus_SOURCE_MASTER, Reason: mesos.TaskStatus_REASON_INVALID_OFFERS},
		{State: mesos.TaskState_TASK_LOST, Source: mesos.TaskStatus_SOURCE_MASTER, Reason: mesos.TaskStatus_REASON_AGENT_REMOVED},
		{State: mesos.TaskState_TASK_LOST, Source: mesos.TaskStatus_SOURCE_AGENT, Reason: mesos.TaskStatus_REASON_EXECUTOR_TERMINATED},
	}
	for _, s := range documented {
		emit(endName(s), float64(ends[s]))
	}
	for s, n := range ends {
		emit(endName(s), float64(n))
	}
}

// endName returns the metric name for e. Metric names use the older term "slave" for agents.
func endName(e view.Termination) string {
	return strings.ToLower("master/" + strings.ReplaceAll(e.State.String()+"/"+e.Source.String()+"/"+e.Reason.String(), "AGENT", "SLAVE"))
}

// Allocation emits the allocator's internal metrics. Mesos: src/master/allocator/mesos/metrics.cpp.
func Allocation(a offers.AllocatorStats, frameworks []tally.Framework, emit metrics.Emit) {
	emit("allocator/mesos/allocation_runs", float64(a.Runs))
	for role, filters := range a.Filters {
		emit("allocator/mesos/offer_filters/roles/"+role+"/active", float64(filters))
	}
	for _, f := range frameworks {
		suppressed := map[string]float64{}
		for _, role := range a.Suppressed[f.Info.GetId().GetValue()] {
			suppressed[role] = 1
		}
		for _, role := range capability.Roles(f.Info) {
			emit(frameworkPrefix(f.Info)+"roles/"+role+"/suppressed", suppressed[role])
		}
	}
}
