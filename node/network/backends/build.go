package backends

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"muster/node/frameworks/placement"
	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/netmap/exposed"
	"muster/offers/acl"
	"muster/offers/listening"
	"muster/offers/mesos"
	"muster/offers/tenant"
	"muster/offers/view"
)

// Input holds the cluster state from which Build derives the services of the network map.
type Input struct {
	View        *view.View
	Definitions []services.NetworkDefinition
	Kubernetes  []exposed.Service
	Groups      tenant.Groups
	Grants      acl.Grants
	Hosts       map[string]Host // by agent ID

	// Previous holds the services of the previous network map. After a leader failover, the view lacks an agent's tasks
	// until the agent re-registers. Until then, the backends on that agent are copied from Previous.
	Previous map[string]*netmap.Service
}

type builder struct {
	services    map[string]*netmap.Service
	definitions map[string]services.NetworkDefinition // by service ID
	problems    []error
}

// Build returns the services, keyed by name, and an error for each invalid VIP label. It sets the VIP only for labels
// that specify an IP address. The caller allocates the other VIPs.
func Build(in Input) (map[string]*netmap.Service, []error) {
	b := builder{services: map[string]*netmap.Service{}, definitions: map[string]services.NetworkDefinition{}}
	tenants := tenant.NewDirectory(in.Groups, in.Grants)
	for _, d := range in.Definitions {
		s := b.service(netmap.ServiceName(d.ID))
		s.ID, s.AllowFrom, s.Routes, b.definitions[d.ID] = d.ID, d.AllowFrom, d.Routes, d
		s.Published, s.Aliases, s.FailOpen = d.Published, d.Aliases, d.FailOpen
		s.Compose = netmap.ParseCompose(d.ID, func(key string) string { return d.ComposeLabels[key] })
		if s.Compose != nil {
			s.Compose.Single, s.Compose.Tenant = d.Single, d.WasTenant || tenants.Owner(d.ID) != ""
		}
		if group, found := in.Groups.Find(d.ID); found {
			s.AllowFrom = group.LimitClients(d.ID, d.AllowFrom)
		}
	}
	for _, f := range in.View.Frameworks() {
		for tasks := range in.View.TaskRuns(f.GetFrameworkInfo().GetId().GetValue()) {
			for _, t := range tasks {
				if host, known := in.Hosts[t.GetAgentId().GetValue()]; known && t.Discovery != nil {
					b.addTask(t, f.GetFrameworkInfo(), host)
				}
			}
		}
	}
	b.markAllowedClients()
	b.addAwaited(in)
	b.addKubernetes(in)
	for _, s := range b.services {
		s.Backends = merge(s.Backends)
	}
	return b.services, b.problems
}

func (b *builder) markAllowedClients() {
	allowed := map[string]bool{}
	for _, s := range b.services {
		for _, path := range s.AllowFrom {
			allowed[strings.TrimSuffix(path, "/")] = true
		}
	}
	for _, s := range b.services {
		for i, c := range s.ID + "/" {
			s.Allowed = s.Allowed || c == '/' && s.ID != "" && allowed[s.ID[:i]]
		}
	}
}

// service returns the service with the given name, and creates it if necessary.
func (b *builder) service(name string) *netmap.Service {
	if b.services[name] == nil {
		literal, _ := netip.ParseAddr(name) // invalid for a DNS name
		b.services[name] = &netmap.Service{Name: name, VIP: literal}
	}
	return b.services[name]
}

func (b *builder) addTask(t *mesos.Task, framework *mesos.FrameworkInfo, host Host) {
	e, reachable := endpointOf(t, host)
	if e.rejected.IsValid() && e.shared {
		b.problems = append(b.problems, fmt.Errorf("task %q: its node may not report the address %s: "+
			"use the network %s or port mappings", e.backend.Task, e.rejected, bridgeNetwork))
	}
	if !reachable && host.Confined && !host.Address.IsValid() && !t.GetState().Terminal() {
		b.problems = append(b.problems, fmt.Errorf("task %q: its node does not connect from the address that it "+
			"announces: turn on cluster_network there", t.GetTaskId().GetValue()))
	}
	if !reachable {
		return
	}
	// Check the principal, so that other frameworks cannot add backends to a service. Only the built-in scheduler can
	// have this principal.
	isService := framework.GetPrincipal() == acl.BuiltInPrincipal && framework.GetName() != jobsFramework
	if d, defined := b.definitions[placement.ServiceOf(e.backend.Task)]; defined && isService {
		e.backend.Locality = netmap.Locality(d.Locality)
		b.addToService(t, d, e)
	}
	b.addToLabeledVIPs(t, framework.GetName(), e)
}

func (b *builder) addToService(t *mesos.Task, d services.NetworkDefinition, e endpoint) {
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
	serving := max(len(t.GetDiscovery().GetPorts().GetPorts()), listening.StatusOf(lastStatus(t, isRunning)).Open)
	if e.private && len(backend.Ports) < serving && backend.State != netmap.Draining {
		b.problems = append(b.problems, fmt.Errorf("task %q has no cluster address, so other nodes reach only its "+
			"host ports: fix its node's cluster network, then run `muster service restart %s`", backend.Task, d.ID))
	}
	s := b.services[netmap.ServiceName(d.ID)]
	s.Backends = append(s.Backends, backend)
}

func (b *builder) addToLabeledVIPs(t *mesos.Task, framework string, e endpoint) {
	for _, p := range t.GetDiscovery().GetPorts().GetPorts() {
		for _, l := range p.GetLabels().GetLabels() {
			if !netmap.IsVIPLabel(l.GetKey()) {
				continue
			}
			name, virtual, err := netmap.ParseVIPLabel(l.GetValue(), framework)
			if err != nil {
				b.problems = append(b.problems, fmt.Errorf("label %q of task %q: %w", l.GetKey(), e.backend.Task, err))
				continue
			}
			s := b.service(name)
			if port, ok := e.port(p); ok {
				backend := e.backend
				port.Virtual = virtual
				backend.Ports = []netmap.Port{port}
				s.Backends = append(s.Backends, backend)
			}
		}
	}
}

// awaitedNodes returns the nodes whose agents have not re-registered yet.
func (in Input) awaitedNodes() map[netmap.NodeID]bool {
	awaited := map[netmap.NodeID]bool{}
	for _, a := range in.View.RecoveredAgents() {
		if host, known := in.Hosts[a.GetId().GetValue()]; known {
			awaited[host.Node] = true
		}
	}
	return awaited
}

// addAwaited copies backends from the previous map for agents that have not re-registered yet.
func (b *builder) addAwaited(in Input) {
	awaited := in.awaitedNodes()
	if len(awaited) == 0 {
		return
	}
	for name, old := range in.Previous {
		for _, backend := range old.Backends {
			if awaited[backend.Node] && !old.Kubernetes && (old.ID == "" || b.services[name] != nil) {
				if d, defined := b.definitions[old.ID]; defined {
					backend.Locality = netmap.Locality(d.Locality)
				}
				s := b.service(name)
				s.Backends = append(s.Backends, backend)
			}
		}
	}
}

// statesByPrecedence decides the state of a pod whose containers are in different states. A pod is ready only if all
// its containers are ready.
var statesByPrecedence = []netmap.State{netmap.Ready, netmap.Unready, netmap.Draining}

// merge sorts backends by task, and combines those of the same task.
func merge(backends []netmap.Backend) (out []netmap.Backend) {
	slices.SortStableFunc(backends, func(a, b netmap.Backend) int { return cmp.Compare(a.Task, b.Task) })
	for _, b := range backends {
		if len(out) == 0 || out[len(out)-1].Task != b.Task {
			out = append(out, b)
			continue
		}
		first := &out[len(out)-1]
		for _, p := range b.Ports {
			if !slices.Contains(first.Ports, p) {
				first.Ports = append(slices.Clip(first.Ports), p)
			}
		}
		if slices.Index(statesByPrecedence, b.State) > slices.Index(statesByPrecedence, first.State) {
			first.State = b.State
		}
	}
	return out
}
