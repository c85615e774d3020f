package services

import (
	"maps"
	"slices"

	"muster/node/frameworks/definition"
)

// A service port identifies a service to load balancers. No process binds to it. A service port of 0 in a definition is
// replaced with a free port from this range.
const (
	FirstServicePort = 10000
	LastServicePort  = 20000
)

func inServicePortRange(port int) bool { return port >= FirstServicePort && port <= LastServicePort }

// servicePort refers to one service port of a definition.
type servicePort struct {
	number *int
	name   string
	fixed  bool // with requirePorts, this is also the host port and is never auto-assigned
}

func servicePorts(a *definition.App) (out []servicePort) {
	if a == nil {
		return nil
	}
	for i, p := range a.PortDefinitions {
		out = append(out, servicePort{&a.PortDefinitions[i].Port, p.Name, a.RequirePorts})
	}
	if a.Container != nil {
		for i, p := range a.Container.PortMappings {
			out = append(out, servicePort{&a.Container.PortMappings[i].ServicePort, p.Name, false})
		}
	}
	return out
}

// ServicePorts returns the service ports of a definition, in the order of its ports.
func ServicePorts(a *definition.App) (out []int) {
	for _, p := range servicePorts(a) {
		out = append(out, *p.number)
	}
	return out
}

// portUsers records which services use each service port. The zero value is ready to use.
type portUsers struct {
	byPort map[int]map[string]bool
	filled int // number of ports at the start of the range that are known to be in use
}

func (u *portUsers) add(id string, port int) {
	if u.byPort == nil {
		u.byPort = map[int]map[string]bool{}
	}
	if u.byPort[port] == nil {
		u.byPort[port] = map[string]bool{}
	}
	u.byPort[port][id] = true
}

func (u *portUsers) remove(id string, port int) {
	delete(u.byPort[port], id)
	if len(u.byPort[port]) == 0 {
		delete(u.byPort, port)
	}
}

// replace updates the ports that a service uses when its definition changes.
func (u *portUsers) replace(id string, before, next *definition.App) {
	old := ServicePorts(before)
	for _, port := range old {
		u.remove(id, port)
	}
	for _, port := range ServicePorts(next) {
		u.add(id, port)
	}
	for _, port := range old {
		if inServicePortRange(port) && u.byPort[port] == nil {
			u.filled = min(u.filled, port-FirstServicePort)
		}
	}
	for u.byPort[FirstServicePort+u.filled] != nil {
		u.filled++
	}
}

// ServicePortPeer returns another service that uses the given service port, or "" if there is none. If several services
// use the port, the choice among them is arbitrary.
func (s *Scheduler) ServicePortPeer(id string, port int) string {
	for other := range s.namespace.servicePorts.byPort[port] {
		if other != id {
			return other
		}
	}
	return ""
}

// portAssigner assigns the service ports of one change. It does not modify the Scheduler.
type portAssigner struct {
	ns       *namespace
	change   Change
	named    map[int]bool // ports that the change sets explicitly or has restored
	assigned map[int]bool // ports that the change has assigned
	next     int          // lowest port that may still be free
}

// assignServicePorts replaces each definition in c with a copy in which every service port has a number. It never
// assigns a port that another service uses or that a definition in c sets explicitly. As in Marathon, users may
// explicitly set the same port in several services. Marathon: core/group/impl/AssignDynamicServiceLogic.scala.
func (ns *namespace) assignServicePorts(c Change) error {
	p := portAssigner{ns, c, map[int]bool{}, map[int]bool{}, FirstServicePort + ns.servicePorts.filled}
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(id string) bool { return c[id] == nil })
	restored := map[string][]servicePort{}
	for _, id := range ids {
		c[id] = withOwnPorts(c[id])
		held := portSet(ns.App(id))
		for _, port := range servicePorts(c[id]) {
			// A definition with a version comes from the store. Its ports were probably assigned automatically, not
			// chosen by a user.
			if c[id].Version != "" && !port.fixed && inServicePortRange(*port.number) && !held[*port.number] {
				restored[id] = append(restored[id], port)
			} else {
				p.named[*port.number] = true
			}
		}
	}
	// Assign ports in this order: ports that services already hold, ports that a rollback restores, and new ports.
	for _, id := range ids {
		p.keepPorts(ns.App(id), c[id])
	}
	for _, id := range ids {
		for _, port := range restored[id] {
			p.restorePort(port)
		}
	}
	for _, id := range ids {
		if err := p.assignFreePorts(ns.App(id), c[id]); err != nil {
			return err
		}
	}
	return nil
}

func portSet(a *definition.App) map[int]bool {
	set := map[int]bool{}
	for _, port := range ServicePorts(a) {
		set[port] = true
	}
	return set
}

// withOwnPorts returns a copy of a definition in which the ports can be modified safely.
func withOwnPorts(a *definition.App) *definition.App {
	out := *a
	out.PortDefinitions = slices.Clone(a.PortDefinitions)
	if a.Container != nil {
		container := *a.Container
		container.PortMappings = slices.Clone(container.PortMappings)
		out.Container = &container
	}
	return &out
}

// keepPorts gives unassigned ports the numbers that they had in the previous definition. Ports are matched by name, and
// then by position. If several services in the change are stored with the same number, only the first keeps it.
func (p *portAssigner) keepPorts(before, next *definition.App) {
	old, ports, own := servicePorts(before), servicePorts(next), portSet(next)
	keep := func(port servicePort, number int) {
		if *port.number == 0 && !port.fixed && inServicePortRange(number) && !own[number] && !p.assigned[number] {
			*port.number, p.assigned[number] = number, true
		}
	}
	byName := map[string]int{}
	for _, port := range old {
		if port.name != "" {
			byName[port.name] = *port.number
		}
	}
	for _, port := range ports {
		keep(port, byName[port.name])
	}
	for i, port := range ports[:min(len(ports), len(old))] {
		keep(port, *old[i].number)
	}
}

// restorePort gives a rolled-back service its previous port, unless another service uses that port after the change.
func (p *portAssigner) restorePort(port servicePort) {
	number := *port.number
	taken := p.named[number] || p.assigned[number]
	for id := range p.ns.servicePorts.byPort[number] {
		if _, changed := p.change[id]; !changed {
			taken = true
			break
		}
	}
	if taken {
		*port.number = 0
		return
	}
	p.named[number] = true
}

func (p *portAssigner) assignFreePorts(before, next *definition.App) error {
	for _, port := range servicePorts(next) {
		if *port.number != 0 || port.fixed {
			continue
		}
		for p.named[p.next] || p.assigned[p.next] || p.ns.servicePorts.byPort[p.next] != nil {
			p.next++
		}
		if p.next <= LastServicePort {
			*port.number, p.assigned[p.next] = p.next, true
			continue
		}
		// The service is already stored without a service port, and its updates must not fail because of that.
		if portSet(before)[0] {
			return nil
		}
		path := "/portDefinitions"
		if len(next.PortDefinitions) == 0 {
			path = "/container/portMappings"
		}
		return invalid(path, "no service port from %d to %d is free for %s: set one explicitly",
			FirstServicePort, LastServicePort, next.ID)
	}
	return nil
}
