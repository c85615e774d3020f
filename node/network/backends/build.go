package backends

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/offers/acl"
	"muster/offers/extension/tasklabel"
	"muster/offers/mesos"
	"muster/offers/tenant"
)

// Catalog holds the replicated state from which the services of the network map are derived.
type Catalog struct {
	Definitions []services.NetworkDefinition // sorted by ID
	Kubernetes  []exposed.Service
	Groups      tenant.Groups
	Grants      acl.Grants
}

// Selectors returns the selectors of all published ports, by key.
func (in Catalog) Selectors() map[string]placement.Selector {
	all := map[string]placement.Selector{}
	for _, d := range in.Definitions {
		maps.Copy(all, d.Selectors)
	}
	for _, k := range in.Kubernetes {
		if s, found := kubernetesSelector(k); found {
			all[s.Key()] = s
		}
	}
	return all
}

// declaredServices returns the services that exist even without tasks, by name. They have no VIPs and no backends.
func (in Catalog) declaredServices() map[string]*netmap.Service {
	all := map[string]*netmap.Service{}
	tenants := tenant.NewDirectory(in.Groups, in.Grants)
	members := in.networkMembers()
	for _, d := range in.Definitions {
		s := declaredService(d, tenants, members)
		all[s.Name] = s
	}
	addKubernetes(all, in.Kubernetes)
	allowed := allowedBy(all)
	for _, s := range all {
		s.Allowed = allowed.covers(s.ID)
	}
	return all
}

// declaredService returns the service of a definition, except for Allowed. Only a Compose service needs members.
func declaredService(d services.NetworkDefinition, tenants tenant.Directory, members networkMembers) *netmap.Service {
	s := &netmap.Service{Name: netmap.ServiceName(d.ID), ID: d.ID, AllowFrom: d.AllowFrom, Routes: d.Routes}
	s.Published, s.Aliases, s.FailOpen = d.Published, d.Aliases, d.FailOpen
	for _, task := range d.LeftBehind { // a pod's backend has the ID of its instance
		s.LeftBehind = append(s.LeftBehind, task, placement.InstanceOfTask(task))
	}
	s.Team = d.Team
	isolation := tenants.IsolationSince(d.ID, d.Team)
	s.Compose = netmap.ParseCompose(d.ID, func(key string) string { return d.ComposeLabels[key] })
	if s.Compose != nil {
		s.Compose.Single, s.Compose.Tenant = d.Single, d.WasTenant || tenants.Owner(d.ID) != ""
		s.Compose.MembersOnly = s.Compose.Internal && !d.AllowAll && len(d.AllowFrom) == 0
		if s.Compose.MembersOnly {
			s.AllowFrom = slices.DeleteFunc(members.projectsOf(s.Compose, tenants.Tenants), isolation.Excludes)
		}
	}
	s.AllowFrom = isolation.LimitClients(d.ID, s.AllowFrom, d.AllowAll)
	return s
}

// allowedPaths holds the entries of all allowFrom lists, without a final slash.
type allowedPaths map[string]bool

func allowedBy(all map[string]*netmap.Service) allowedPaths {
	allowed := allowedPaths{}
	for _, s := range all {
		for _, path := range s.AllowFrom {
			allowed[strings.TrimSuffix(path, "/")] = true
		}
	}
	return allowed
}

// has reports whether some service has this entry in its allowFrom.
func (allowed allowedPaths) has(entry string) bool { return allowed[strings.TrimSuffix(entry, "/")] }

// covers reports whether some service admits the workload with the given path.
func (allowed allowedPaths) covers(path string) bool {
	for i, c := range path + "/" {
		if c == '/' && path != "" && allowed[path[:i]] {
			return true
		}
	}
	return false
}

// output is the contribution of one source to the map.
type output struct {
	backends []namedBackend
	labeled  []string // the names of its VIP labels, which exist even if no port is reachable
	job      *netmap.JobTask
	problems []string
}

type namedBackend struct {
	service string
	netmap.Backend
}

func (o *output) addProblem(format string, args ...any) {
	o.problems = append(o.problems, fmt.Sprintf(format, args...))
}

// addTask adds the backends of a task. d is the definition of the service that its ID names, or nil.
func (o *output) addTask(t *mesos.Task, framework *mesos.FrameworkInfo, host Host, d *services.NetworkDefinition) {
	e, reachable := endpointOf(t, host)
	if e.rejected.IsValid() && e.shared {
		o.addProblem("task %q: its node may not report the address %s: "+
			"use the network %s or port mappings", e.backend.Task, e.rejected, bridgeNetwork)
	}
	if !reachable && host.Confined && !host.Address.IsValid() && !t.GetState().Terminal() {
		o.addProblem("task %q: its node does not connect from the address that it "+
			"announces: turn on cluster_network there", t.GetTaskId().GetValue())
	}
	if !reachable {
		return
	}
	// Check the principal, so that other frameworks cannot add backends to a service. Only the built-in scheduler can
	// have this principal.
	isService := framework.GetPrincipal() == acl.BuiltInPrincipal && framework.GetName() != jobsFramework
	if d != nil && isService {
		e.backend.Locality = netmap.Locality(d.Locality)
		e.backend.Canary = d.CanaryConfig != "" && t.GetDiscovery().GetVersion() == d.CanaryConfig
		o.addToService(t, d, e)
	}
	o.addToLabeledVIPs(t, framework.GetName(), e)
}

func (o *output) addToService(t *mesos.Task, d *services.NetworkDefinition, e endpoint) {
	backend := e.backend
	if t.ExecutorId != nil { // the containers of a pod form one backend
		backend.Task = placement.InstanceOfTask(backend.Task)
	}
	position, last := -1, uint32(0)
	for _, p := range t.GetDiscovery().GetPorts().GetPorts() {
		if p.GetNumber() != last { // a port that has two protocols is listed twice
			position, last = position+1, p.GetNumber()
		}
		if port, ok := e.port(p); ok {
			if len(e.mappings) == 0 && e.shared {
				port.Virtual = cmp.Or(d.HostNetworkPort(port.Name, position), port.Virtual)
			}
			backend.Ports = append(backend.Ports, port)
		}
	}
	serving := max(len(t.GetDiscovery().GetPorts().GetPorts()), tasklabel.PortStatusOf(lastStatus(t, isRunning)).Open)
	if e.private && len(backend.Ports) < serving && backend.State != netmap.Draining {
		o.addProblem("task %q has no cluster address, so other nodes reach only its "+
			"host ports: fix its node's cluster network, then run `muster service restart %s`", backend.Task, d.ID)
	}
	o.backends = append(o.backends, namedBackend{netmap.ServiceName(d.ID), backend})
}

func (o *output) addToLabeledVIPs(t *mesos.Task, framework string, e endpoint) {
	for _, p := range t.GetDiscovery().GetPorts().GetPorts() {
		for _, l := range p.GetLabels().GetLabels() {
			if !netmap.IsVIPLabel(l.GetKey()) {
				continue
			}
			name, virtual, err := netmap.ParseVIPLabel(l.GetValue(), framework)
			if err != nil {
				o.addProblem("label %q of task %q: %v", l.GetKey(), e.backend.Task, err)
				continue
			}
			o.labeled = append(o.labeled, name)
			if port, ok := e.port(p); ok {
				backend := e.backend
				port.Virtual = virtual
				backend.Ports = []netmap.Port{port}
				o.backends = append(o.backends, namedBackend{name, backend})
			}
		}
	}
}

// statesByPrecedence decides the state of a pod whose containers are in different states. A pod is ready only if all
// its containers are ready.
var statesByPrecedence = []netmap.State{netmap.Ready, netmap.Unready, netmap.Draining}

// merge adds b to the backend of the same task or pod, which may be nil.
func merge(first *netmap.Backend, b netmap.Backend) *netmap.Backend {
	if first == nil {
		return &b
	}
	for _, p := range b.Ports {
		if !slices.Contains(first.Ports, p) {
			first.Ports = append(slices.Clip(first.Ports), p)
		}
	}
	if slices.Index(statesByPrecedence, b.State) > slices.Index(statesByPrecedence, first.State) {
		first.State = b.State
	}
	return first
}
