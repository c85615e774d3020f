package gauges

import (
	"net/url"
	"strings"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/resource"
	"muster/offers/view"
	"muster/telemetry/metrics"
)

// frameworkPrefix returns the prefix of a framework's metric names. Mesos: src/master/metrics.cpp,
// getFrameworkMetricPrefix.
func frameworkPrefix(f *mesos.FrameworkInfo) string {
	return "master/frameworks/" + strings.ReplaceAll(url.QueryEscape(f.GetName()), "+", "%20") + "/" + f.GetId().GetValue() + "/"
}

// eachFrameworkGauges emits each framework's task counts by state, including the tasks that terminated under this
// leader.
func eachFrameworkGauges(v *view.View, emit metrics.Emit) {
	for _, f := range v.Frameworks() {
		id, prefix := f.GetFrameworkInfo().GetId().GetValue(), frameworkPrefix(f.GetFrameworkInfo())
		subscribed := 0.
		if f.GetConnected() {
			subscribed = 1
		}
		emit(prefix+"subscribed", subscribed)
		states := map[mesos.TaskState]int{}
		for _, t := range v.Tasks(id) {
			states[t.GetState()]++
		}
		for state := range taskGauges {
			kind := "tasks/active/"
			if state.Terminal() {
				kind = "tasks/terminal/"
			}
			emit(prefix+kind+strings.ToLower(state.String()), float64(states[state])+float64(v.CompletedCountOf(id, state)))
		}
	}
}

// roleGauges emits each role's quota, its consumption of that quota, and its dominant share. Mesos:
// src/master/allocator/mesos/metrics.cpp.
func roleGauges(v *view.View, total amounts, emit metrics.Emit) {
	for _, r := range v.Roles() {
		for name, milli := range r.Guarantees.All {
			prefix := "allocator/mesos/quota/roles/" + r.Name + "/resources/" + name
			emit(prefix+"/guarantee", float64(milli)/resource.Milli)
			emit(prefix+"/unmet", float64(r.Unmet.Get(name))/resource.Milli)
			emit(prefix+"/offered_or_allocated", float64(r.Consumed.Add(r.Offered).Get(name))/resource.Milli)
		}
		share := 0.
		for name, milli := range r.Allocated.All {
			if total[name] > 0 {
				share = max(share, float64(milli)/resource.Milli/total[name])
			}
		}
		emit("allocator/mesos/roles/"+r.Name+"/shares/dominant", share)
	}
}

// operationGauges emits the number of operations by type and state, excluding terminal operations that have been
// acknowledged. Mesos: src/master/metrics.cpp, Metrics::OperationStates.
func operationGauges(v *view.View, emit metrics.Emit) {
	all := map[string]map[mesos.OperationState]uint64{"": {}}
	for n, kind := range mesos.Offer_Operation_Type_name {
		if t := mesos.Offer_Operation_Type(n); t != mesos.Offer_Operation_UNKNOWN && t != mesos.Offer_Operation_LAUNCH && t != mesos.Offer_Operation_LAUNCH_GROUP {
			all[strings.ToLower(kind)+"/"] = map[mesos.OperationState]uint64{}
		}
	}
	for _, o := range v.Operations() {
		state := o.GetLatestStatus().GetState()
		all[""][state]++
		if of := all[strings.ToLower(o.GetInfo().GetType().String())+"/"]; of != nil {
			of[state]++
		}
	}
	for kind, states := range all {
		total := uint64(0)
		for n, name := range mesos.OperationState_name {
			if s := mesos.OperationState(n); s != mesos.OperationState_OPERATION_UNKNOWN && s != mesos.OperationState_OPERATION_UNSUPPORTED {
				emit("master/operations/"+kind+strings.ToLower(strings.TrimPrefix(name, "OPERATION_")), float64(states[s]))
				total += states[s]
			}
		}
		emit("master/operations/"+kind+"total", float64(total))
	}
}

// connected reports whether an agent's link is up. An agent that is draining, is deactivated or has fewer resources
// than configured gets no offers, but is still connected.
func connected(a *master.Response_GetAgents_Agent) bool {
	return a.GetActive() || a.GetDeactivated() || a.GetDrainInfo() != nil || len(a.GetWithheld()) > 0
}
