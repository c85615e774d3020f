package masterapi

import (
	"cmp"
	"net/http"

	"muster/node/api/encode"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/mesos/scheduler"
	"muster/offers/protocol"
	"muster/offers/view"
)

// state writes the cluster's /state.
func (m *masterAPI) state(w *encode.Writer, r *http.Request, v *view.View) error {
	v = m.cfg.Visibility(r).Filter(v)
	w.Object(func() {
		m.master(w, v.Master(), m.cfg.VisibleFlags(r))
		w.Key("slaves").Array(func() { encode.EachRun(w, v.AgentRuns(), writeAgent) })
		agents, active := v.Agents(), 0
		for _, a := range agents {
			if a.GetActive() {
				active++
			}
		}
		w.Key("activated_slaves").Int(active)
		w.Key("deactivated_slaves").Int(len(agents) - active)
		w.Key("unreachable_slaves").Int(len(v.UnreachableAgents()))
		encode.List(w.Key("recovered_slaves"), v.RecoveredAgents(), writeRecovered)
		d := detailsOf(w.PartCache, v)
		w.Key("frameworks").Array(func() { d.write(w, v.Frameworks()) })
		w.Key("completed_frameworks").Array(func() { d.write(w, v.CompletedFrameworks()) })
		w.Key("orphan_tasks").Strs(nil)
		w.Key("unregistered_frameworks").Strs(nil)
	})
	return nil
}

// master writes the fields of /state that describe the master itself.
func (m *masterAPI) master(w *encode.Writer, e *protocol.ViewEvent_Master, flags map[string]string) {
	info := e.GetInfo()
	w.Key("version").Str(info.GetVersion())
	w.BuildInfo(m.cfg.Version, flags)
	w.Key("id").Str(info.GetId())
	w.Key("pid").Str(info.GetPid())
	w.Key("hostname").Str(info.GetHostname())
	encode.Capabilities(w.Key("capabilities"), info.GetCapabilities())
	w.Key("start_time").Num(m.cfg.Started)
	w.Key("elected_time").Num(e.GetElectedTime())
	w.Key("leader").Str(info.GetPid())
	w.Key("leader_info").Object(func() {
		w.Key("id").Str(info.GetId())
		w.Key("pid").Str(info.GetPid())
		w.Key("port").Int(int(info.GetPort()))
		w.Key("hostname").Str(info.GetHostname())
		w.Field("domain", info.GetDomain())
	})
	w.Field("domain", info.GetDomain())
	w.Key("cluster").Str(e.GetCluster())
	w.Key("flags").Flags(flags)
}

func writeRecovered(w *encode.Writer, a *mesos.AgentInfo) {
	w.Object(func() {
		w.AgentInfo(a)
		w.Key("resources").Resources(a.GetResources())
	})
}

func writeAgent(w *encode.Writer, a *master.Response_GetAgents_Agent) {
	w.Object(func() { agentFields(w, a) })
}

func agentFields(w *encode.Writer, a *master.Response_GetAgents_Agent) {
	w.AgentInfo(a.GetAgentInfo())
	w.Key("pid").Str(a.GetPid())
	w.Key("version").Str(a.GetVersion())
	w.Key("active").Bool(a.GetActive())
	w.Key("deactivated").Bool(a.GetDeactivated())
	w.Key("registered_time").Num(seconds(a.GetRegisteredTime()))
	if a.ReregisteredTime != nil {
		w.Key("reregistered_time").Num(seconds(a.GetReregisteredTime()))
	}
	encode.Capabilities(w.Key("capabilities"), a.GetCapabilities())
	w.Key("resources").Resources(a.GetTotalResources())
	w.Key("used_resources").Resources(a.GetAllocatedResources())
	w.Key("offered_resources").Resources(a.GetOfferedResources())
	w.ReservedResources(a.GetTotalResources())
	w.Key("used_resources_full").FullResources(a.GetAllocatedResources())
	w.Key("offered_resources_full").FullResources(a.GetOfferedResources())
	w.Field("drain_info", a.GetDrainInfo())
	if a.EstimatedDrainStartTime != nil {
		w.Key("estimated_drain_start_time_seconds").Num(seconds(a.GetEstimatedDrainStartTime()))
	}
}

func seconds(t *mesos.TimeInfo) float64 { return float64(t.GetNanoseconds()) / 1e9 }

// details is a view with its offers and executors grouped by their framework.
type details struct {
	*view.View
	offers    map[string][]*mesos.Offer
	executors map[string][]*master.Response_GetExecutors_Executor
}

func detailsOf(e *encode.Cache, v *view.View) *details {
	d := &details{v, byFramework(e, v.OfferRuns()), map[string][]*master.Response_GetExecutors_Executor{}}
	for _, x := range v.Executors() {
		id := x.GetExecutorInfo().GetFrameworkId().GetValue()
		d.executors[id] = append(d.executors[id], x)
	}
	return d
}

// write writes the given frameworks with their tasks, offers and executors.
func (d *details) write(w *encode.Writer, some []*master.Response_GetFrameworks_Framework) {
	for _, f := range some {
		id := f.GetFrameworkInfo().GetId().GetValue()
		w.Object(func() {
			w.Part(f, func(w *encode.Writer) { frameworkFields(w, f) })
			w.Key("tasks").Array(func() { encode.EachRun(w, d.TaskRuns(id), (*encode.Writer).Task) })
			w.Key("unreachable_tasks").Array(func() { encode.EachRun(w, d.UnreachableTaskRuns(id), (*encode.Writer).Task) })
			w.Key("completed_tasks").Array(func() { encode.EachRun(w, d.CompletedTaskRuns(id), (*encode.Writer).Task) })
			encode.List(w.Key("offers"), d.offers[id], func(w *encode.Writer, o *mesos.Offer) {
				w.Part(o, func(w *encode.Writer) { writeOffer(w, o) })
			})
			encode.List(w.Key("executors"), d.executors[id], func(w *encode.Writer, e *master.Response_GetExecutors_Executor) {
				w.Part(e, func(w *encode.Writer) { writeExecutor(w, e) })
			})
		})
	}
}

// frameworkFields writes a framework's fields. It omits "pid" instead of writing an empty value, because clients
// recognize an HTTP framework by the absence of that field.
func frameworkFields(w *encode.Writer, f *master.Response_GetFrameworks_Framework) {
	info := f.GetFrameworkInfo()
	w.FrameworkInfo(info)
	w.Key("webui_url").Str(info.GetWebuiUrl())
	encode.Capabilities(w.Key("capabilities"), info.GetCapabilities())
	w.Labels(info.GetLabels())
	w.Key("offer_constraints").Message(cmp.Or(f.GetOfferConstraints(), &scheduler.OfferConstraints{}))
	w.Key("active").Bool(f.GetActive())
	w.Key("connected").Bool(f.GetConnected())
	w.Key("recovered").Bool(f.GetRecovered())
	w.Key("registered_time").Num(seconds(f.GetRegisteredTime()))
	if f.ReregisteredTime != nil {
		w.Key("reregistered_time").Num(seconds(f.GetReregisteredTime()))
	}
	w.Key("unregistered_time").Num(seconds(f.GetUnregisteredTime()))
	w.Key("used_resources").Resources(f.GetAllocatedResources())
	w.Key("offered_resources").Resources(f.GetOfferedResources())
	w.Key("resources").Resources(f.GetAllocatedResources(), f.GetOfferedResources())
}

func writeOffer(w *encode.Writer, o *mesos.Offer) {
	w.Object(func() {
		w.Key("id").Str(o.GetId().GetValue())
		w.Key("framework_id").Str(o.GetFrameworkId().GetValue())
		w.Key("slave_id").Str(o.GetAgentId().GetValue())
		w.Field("allocation_info", o.GetAllocationInfo())
		w.Key("resources").Resources(o.GetResources())
	})
}

func writeExecutor(w *encode.Writer, e *master.Response_GetExecutors_Executor) {
	info := e.GetExecutorInfo()
	w.Object(func() {
		w.Key("executor_id").Str(info.GetExecutorId().GetValue())
		w.Key("name").Str(info.GetName())
		w.Key("framework_id").Str(info.GetFrameworkId().GetValue())
		w.Key("slave_id").Str(e.GetAgentId().GetValue())
		if info.Command != nil {
			w.Key("command").Command(info.GetCommand())
		}
		w.Key("resources").Resources(info.GetResources())
		w.Key("role").Str(encode.AllocatedRole(info.GetResources()))
		w.Labels(info.GetLabels())
		w.Key("type").Str(info.GetType().String())
	})
}
