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

// Groups returns the map's entries for the groups that have settings.
func Groups(in Catalog) map[string]*netmap.Group {
	out := map[string]*netmap.Group{}
	for id, s := range in.Groups {
		out[id] = &netmap.Group{
			HostNetwork: slices.Contains(s.Allow, tenant.HostNetwork), Isolated: s.Isolated, Pools: s.Pools,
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
	group, _ := t.groups.Find(path)
	compose := netmap.ParseCompose(path, func(key string) string { return labelOf(task.GetLabels(), key) })
	allowed := t.allowedJobs.covers(path)
	if !group.Isolated && !allowed && compose == nil {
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
	entry := &netmap.JobTask{Backend: e.backend, Path: path, Allowed: allowed, Compose: compose}
	if group.Isolated {
		entry.Group = group.ID
	}
	if compose != nil && compose.MembersOnly {
		entry.Group = compose.Group
	}
	return entry
}

// checkIsolation adds a problem if o has a backend in an isolated group which no node filters.
func (t *Tracker) checkIsolation(o *output) {
	check := func(path string, b netmap.Backend) {
		group, _ := t.groups.Find(path)
		if group.Isolated && (!t.ranges.Contains(b.Address) || t.sharedNode != "" && b.Node != t.sharedNode) {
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
	if len(t.groups) == 0 || task.GetState() != mesos.TaskState_TASK_RUNNING {
		return
	}
	path := tenant.PathOfTask(framework, task.GetTaskId().GetValue())
	if group, _ := t.groups.Find(path); !group.LimitsEgress() {
		return
	}
	if e, known := endpointOf(task, host); known && !e.backend.Own {
		o.addProblem("%s%s on %.80s", diagnose.EgressNotEnforced, path, host.Name)
	}
}
