package backends

import (
	"fmt"
	"slices"

	"muster/node/netmap"
	"muster/offers/acl"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

const jobsFramework = "metronome"

// Groups returns the map's entries for the groups that have settings.
func Groups(in Input) map[string]*netmap.Group {
	out := map[string]*netmap.Group{}
	for id, s := range in.Groups {
		out[id] = &netmap.Group{
			HostNetwork: slices.Contains(s.Allow, tenant.HostNetwork), Isolated: s.Isolated, Pools: s.Pools,
		}
		for _, a := range s.Allow {
			out[id].Allow = append(out[id].Allow, string(a))
		}
	}
	return out
}

// JobTasks returns the tasks of jobs and frameworks in isolated groups and Compose networks. Those of agents that have
// not re-registered come from previous.
func JobTasks(in Input, previous map[string]*netmap.JobTask) map[string]*netmap.JobTask {
	out, awaited := map[string]*netmap.JobTask{}, in.awaitedNodes()
	for id, t := range previous {
		if awaited[t.Node] && (t.Group == "" || in.Groups[t.Group].Isolated) {
			out[id] = t
		}
	}
	for _, f := range in.View.Frameworks() {
		info := f.GetFrameworkInfo()
		if info.GetName() != jobsFramework && acl.GroupOf(info) == "" {
			continue
		}
		for _, t := range in.View.Tasks(info.GetId().GetValue()) {
			if entry := in.jobTask(info, t); entry != nil {
				out[entry.Task] = entry
			}
		}
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// jobTask returns nil for a task that needs no rules or has no address.
func (in Input) jobTask(framework *mesos.FrameworkInfo, t *mesos.Task) *netmap.JobTask {
	path := tenant.PathOfTask(framework, t.GetTaskId().GetValue())
	group, _ := in.Groups.Find(path)
	host, known := in.Hosts[t.GetAgentId().GetValue()]
	compose := netmap.ParseCompose(path, func(key string) string { return labelOf(t.GetLabels(), key) })
	if !group.Isolated && !compose.HasNetworks() || !known {
		return nil
	}
	e, reachable := endpointOf(t, host)
	if !reachable {
		return nil
	}
	e.backend.Task = tenant.BackendID(framework, e.backend.Task)
	ports := t.GetDiscovery().GetPorts().GetPorts()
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
	entry := &netmap.JobTask{Backend: e.backend, Path: path, Compose: compose}
	if group.Isolated {
		entry.Group = group.ID
	}
	return entry
}

// CheckIsolation returns an error for each service or job of an isolated group that has a task which no node filters.
func CheckIsolation(m *netmap.Map, groups tenant.Groups) (problems []error) {
	if len(groups) == 0 {
		return nil
	}
	shared := m.SharedNode()
	unfiltered := func(b netmap.Backend) bool { return !m.Ranges.Contains(b.Address) || shared != "" && b.Node != shared }
	for _, s := range m.Workloads() {
		if group, _ := groups.Find(s.ID); group.Isolated && slices.ContainsFunc(s.Backends, unfiltered) {
			problems = append(problems, fmt.Errorf("%s is not isolated, because it runs outside the cluster network: "+
				"use the network %s, on nodes that have cluster_network on", s.ID, bridgeNetwork))
		}
	}
	return problems
}
