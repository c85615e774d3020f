package rules

import (
	"errors"
	"net/netip"
	"slices"

	"muster/isolate/lib/backoff"
	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// LocalTask is a task of a service or job on this node. The map lists it only some time after it has started.
type LocalTask struct {
	Backend    string // the value of its netmap.Backend.Task
	Path       string // of the service or job
	Job        bool   // or a task of a group's framework
	Container  string // the outermost one
	HostPorts  []cluster.Port
	Restricted bool   // it was launched with allowFrom
	Group      string // the value of its tenant.IsolationLabel

	Compose *netmap.Compose // from its labels
	Address netip.Addr      // its own cluster address; set only together with Compose or Group
}

// isBackendOf reports whether a service, which may be nil, lists the task.
func (t LocalTask) isBackendOf(s *netmap.Service) bool {
	return s != nil && slices.ContainsFunc(s.Backends, func(b netmap.Backend) bool { return b.Task == t.Backend })
}

// unlistedPorts returns the host ports of the services' tasks that the map does not list yet. Their clients can receive
// such a backend before its own node does. If a task has access rules, pendingRestrictions covers the same ports.
func unlistedPorts(m *netmap.Map, tasks []LocalTask) (ports []cluster.Port) {
	for _, t := range tasks {
		if !t.Job && !t.isBackendOf(m.Services[netmap.ServiceName(t.Path)]) {
			ports = append(ports, t.HostPorts...)
		}
	}
	return ports
}

// IsPending reports whether a task needs rules that the map does not provide yet.
func IsPending(m *netmap.Map, t LocalTask) bool {
	return pendingRule(m, t) != nil || pendingNetworks(m, t) != nil
}

// pendingRule returns the access rule for a task that the map does not protect yet, or nil if the task needs none.
func pendingRule(m *netmap.Map, t LocalTask) *netmap.Service {
	if m.Local() == nil || m.JobTasks[t.Backend] != nil {
		return nil
	}
	s := m.Services[netmap.ServiceName(t.Path)]
	isDeclared := s != nil && !t.Job
	if isDeclared {
		if t.isBackendOf(s) {
			return nil
		}
		if len(s.AllowFrom) > 0 {
			return s
		}
	}
	if networks := pendingNetworks(m, t); networks != nil && networks.MembersOnly {
		return &netmap.Service{ID: t.Path, AllowFrom: []string{networks.Group}, Compose: networks}
	}
	if t.Restricted {
		return &netmap.Service{ID: t.Path, AllowFrom: []string{t.Path}}
	}
	if t.Group != "" && !isDeclared {
		return &netmap.Service{ID: t.Path, AllowFrom: []string{t.Group}}
	}
	if id, group := m.GroupOf(t.Path); group.Isolated && !isDeclared {
		return &netmap.Service{ID: t.Path, AllowFrom: []string{id}}
	}
	return nil
}

// startingClients returns the local tasks whose own addresses are not in the map yet, with their current networks.
// Servers on the same node admit them without waiting for the leader.
func startingClients(m *netmap.Map, tasks []LocalTask) (starting []LocalTask) {
	for _, t := range tasks {
		if t.Address.IsValid() && IsPending(m, t) {
			t.Compose = pendingNetworks(m, t)
			starting = append(starting, t)
		}
	}
	return starting
}

// pendingRestrictions covers the local tasks whose addresses are not in the map.
func (c converter) pendingRestrictions() (out []cluster.Restriction) {
	for _, t := range c.Tasks {
		if s := pendingRule(c.Map, t); s != nil {
			out = append(out, cluster.Restriction{
				Address: c.Local().Address(), Container: t.Container, Ports: t.HostPorts, Sources: c.allowedSources(s),
			})
		}
	}
	return out
}

// Protect installs the rules of a task whose network is ready and whose command is about to start. It does nothing if
// the task needs none. Any goroutine may call it. After an error the task must not start.
func (u *Updater) Protect(t LocalTask) error {
	m, _ := u.cfg.Maps.Map()
	if !IsPending(m, t) && !LimitsEgress(m, t.Path) {
		if len(t.HostPorts) > 0 && u.Status().PortsOnly {
			backoff.Wake(u.protected) // see unlistedPorts
		}
		return nil
	}
	_, err := u.apply(t)
	backoff.Wake(u.protected)
	if errors.Is(err, cluster.ErrStaleRules) || LimitsEgress(m, t.Path) && !u.Status().Address.IsValid() {
		return err
	}
	return nil // the rules are installed, or the node is outside the cluster network; Run reports other failures
}
