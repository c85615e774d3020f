package backends

import (
	"slices"

	"muster/node/netmap"
	"muster/node/network/diagnose"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

const jobsFramework = "metronome"

// Groups returns the map's entries for the groups that have settings. It omits nested ones, which take effect
// through the entries of services and job tasks.
func Groups(in Catalog) map[string]*netmap.Group {
	out := map[string]*netmap.Group{}
	for id, s := range in.Groups {
		if s.Nested {
			continue
		}
		out[id] = &netmap.Group{
			HostNetwork: slices.Contains(s.Allow, tenant.HostNetwork), Isolated: s.IsIsolated(), Pools: s.Pools,
			Egress: s.Egress,
		}
		for _, a := range s.Allow {
			out[id].Allow = append(out[id].Allow, string(a))
		}
	}
	return out
}

// runsJobs reports whether a framework's tasks can be a netmap.JobTask.
func runsJobs(f *mesos.FrameworkInfo) bool {
	return f.GetName() == jobsFramework || acl.GroupOf(f) != ""
}

// jobTask returns the entry for a task of a job or framework that is isolated, allowed or in a Compose project. It
// returns nil for any other task, and for one without an address.
func (t *Tracker) jobTask(task *mesos.Task, framework *mesos.FrameworkInfo, host Host) *netmap.JobTask {
	if !runsJobs(framework) {
		return nil
	}
	path := tenant.PathOfTask(framework, task.GetTaskId().GetValue())
	launchedIn := labelOf(task.GetLabels(), tenant.IsolationLabel)
	isolation, isLabeled := t.tenants.IsolationSince(path, launchedIn), launchedIn != ""
	group := isolation.Explicit
	if isLabeled {
		group = isolation.Group
	}
	compose := netmap.ParseCompose(path, func(key string) string { return labelOf(task.GetLabels(), key) })
	// An open task is still a client of its group's other tasks. Its node restricts a labeled one until it is listed.
	allowed := t.allowedJobs.covers(path) || isolation.Group != "" || isLabeled
	if !allowed && compose == nil {
		return nil
	}
	e, reachable := endpointOf(task, host)
	if !reachable {
		return nil
	}
	e.backend.Task = tenant.BackendID(framework, e.backend.Task)
	ports := task.GetDiscovery().GetPorts().GetPorts()
	if acl.GroupOf(framework) != "" { // a framework can omit its ports, or list those of others
		ports = nil
		for _, m := range e.mappings {
			ports = append(ports, &mesos.Port{Number: m.HostPort, Protocol: m.Protocol})
		}
	}
	for _, p := range ports {
		if port, ok := e.port(p); ok {
			e.backend.Ports = append(e.backend.Ports, port)
		}
	}
	if compose != nil && compose.MembersOnly {
		group = compose.Group
	}
	return &netmap.JobTask{Backend: e.backend, Path: path, Group: group, Allowed: allowed, Compose: compose}
}

// checkIsolation adds a problem if o has a backend which no node filters, although the settings of a group isolate
// it. The default isolation of teams is not reported, because that would repeat each problem of a node for its tasks.
func (t *Tracker) checkIsolation(o *output) {
	check := func(path string, b netmap.Backend) {
		isFiltered := t.ranges.Contains(b.Address) && (t.sharedNode == "" || b.Node == t.sharedNode)
		if !isFiltered && t.tenants.IsolationOf(path).Explicit != "" {
			o.addProblem("%s is not isolated, because it runs outside the cluster network: "+
				"use the network %s, on nodes that have cluster_network on", path, bridgeNetwork)
		}
	}
	for _, b := range o.backends {
		if s := t.declared[b.service]; s != nil {
			check(s.ID, b.Backend)
		}
	}
	if o.job != nil && o.job.Group != "" {
		check(o.job.Path, o.job.Backend)
	}
}

// checkEgress adds a problem if a task runs without its group's egress rules, because it has started before them.
func (t *Tracker) checkEgress(o *output, task *mesos.Task, framework *mesos.FrameworkInfo, host Host) {
	if len(t.tenants.Settings) == 0 || task.GetState() != mesos.TaskState_TASK_RUNNING {
		return
	}
	path := tenant.PathOfTask(framework, task.GetTaskId().GetValue())
	if group, _ := t.tenants.Settings.Find(path); !group.LimitsEgress() {
		return
	}
	if e, known := endpointOf(task, host); known && !e.backend.Own {
		o.addProblem("%s%s on %.80s", diagnose.EgressNotEnforced, path, host.Name)
	}
}
