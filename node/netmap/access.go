package netmap

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// Group holds the settings of a group that concern every node.
type Group struct {
	HostNetwork bool `json:"host_network,omitempty"` // its tasks may use the host's network
	Isolated    bool `json:"isolated,omitempty"`

	Egress []string `json:"egress,omitempty"` // see allowlist.Parse; empty if the group is unrestricted

	// A node that is cut off needs these to decide whether the group's users may enter a container.
	Allow []string `json:"allow,omitempty"`
	Pools []string `json:"pools,omitempty"`
}

// GroupOf returns the group whose settings apply to a service or job. The ID is empty if there is none.
func (m *Map) GroupOf(workload string) (id string, settings Group) {
	for id := path.Dir(workload); len(id) > 1; id = path.Dir(id) {
		if g := m.Groups[id]; g != nil {
			return id, *g
		}
	}
	return "", Group{}
}

// JobTask is a task of a job or framework that access rules or Compose networks concern. It has no name and no virtual
// IP.
type JobTask struct {
	Backend
	Path  string `json:"path"`  // /shop/backup for the job shop.backup
	Group string `json:"group"` // the isolated group, if any

	Allowed bool     `json:"allowed,omitempty"` // as in Service
	Compose *Compose `json:"compose,omitempty"`
}

// Workloads returns everything that access rules apply to, in a stable order: the services, and an unnamed Service for
// each job that is isolated or allowed.
func (m *Map) Workloads() []*Service {
	all := make([]*Service, 0, len(m.Services))
	for _, name := range slices.Sorted(maps.Keys(m.Services)) {
		all = append(all, m.Services[name])
	}
	type jobKey struct{ path, group string } // tasks that started before their group was isolated have none
	jobs := map[jobKey]*Service{}
	for _, id := range slices.Sorted(maps.Keys(m.JobTasks)) {
		t := m.JobTasks[id]
		if t.Group == "" && !t.Allowed {
			continue
		}
		key := jobKey{t.Path, t.Group}
		if jobs[key] == nil {
			jobs[key] = &Service{ID: t.Path, Compose: t.Compose}
			all = append(all, jobs[key])
		}
		if t.Group != "" {
			jobs[key].AllowFrom = []string{t.Group}
		}
		jobs[key].Backends = append(jobs[key].Backends, t.Backend)
	}
	return all
}

// IsClosedPort reports whether a port is in the ClosedPorts of the local node.
func (m *Map) IsClosedPort(port uint16) bool {
	n := m.Local()
	return n != nil && slices.Contains(n.ClosedPorts, port)
}

// MatchesSelector reports whether the selector of a published port includes the local node. The SharedNode opens the
// ports of all nodes on its machine.
func (m *Map) MatchesSelector(selector string) bool {
	n := m.Local()
	return n != nil && (selector == "" || slices.Contains(n.Selectors, selector) || m.SharedNode() == m.Self)
}

// Admits reports whether the tasks of the service or job with the given path may connect to s.
func (s *Service) Admits(client string) bool {
	matches := func(allowed string) bool {
		rest, ok := strings.CutPrefix(client, strings.TrimSuffix(allowed, "/"))
		return ok && (rest == "" || rest[0] == '/')
	}
	return len(s.AllowFrom) == 0 || client != "" && (client == s.ID || slices.ContainsFunc(s.AllowFrom, matches))
}

// AdmitsMember is like Admits, and also checks the client's Compose networks, which may be nil.
func (s *Service) AdmitsMember(client string, networks *Compose) bool {
	return s.Admits(client) && !s.Compose.Excludes(networks)
}

// RoutePort returns the port of the backend that a route selects, or 0 if there is none. If no port has the route's
// port name, it matches by number. This keeps old tasks reachable during an update that renames a port.
func (b Backend) RoutePort(r Route) (port uint16) {
	index := 0
	for _, p := range b.Ports {
		if p.Protocol != "tcp" {
			continue
		}
		switch {
		case r.PortName != "" && p.Name == r.PortName:
			return p.Target
		case r.Port != 0 && p.Virtual == r.Port, r.PortName == "" && r.Port == 0 && index == r.PortIndex:
			port = p.Target
		}
		index++
	}
	return port
}
