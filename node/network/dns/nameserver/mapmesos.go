package nameserver

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"muster/node/netmap"
	"muster/node/netmap/dnsname"
	"muster/node/network/dns/record"
)

// The .mesos domains that contain the names of services.
const (
	taskDomain    = "." + record.ServicesFramework + "." + record.Zone
	machineDomain = "." + record.ServicesFramework + ".slave." + record.Zone
)

func (x *mapIndex) buildMesosNames() map[string][]*netmap.Service {
	names := map[string][]*netmap.Service{}
	for _, s := range x.Services {
		if x.Coverage(s.Name) != netmap.NameOnly {
			for _, name := range s.MesosNames() {
				names[name] = append(names[name], s)
			}
		}
	}
	return names
}

// mesosEntry derives the DNS records of a service's .mesos name from the network map. The result should match the
// records that package dns builds from the tasks. known is false if the map has no information about the name, or if x
// is nil.
func (x *mapIndex) mesosEntry(name string) (e record.Entry, known bool) {
	if x == nil || x.Local() == nil {
		return e, false
	}
	b := entryBuilder{x: x, name: name, Entry: record.Entry{
		Locations: map[string][]record.Location{}, Targets: map[string][]netip.Addr{},
	}}
	if relative, found := strings.CutSuffix(name, machineDomain); found {
		b.onMachine = true
		b.addHosts(relative)
	} else if relative, found := strings.CutSuffix(name, taskDomain); !found {
		return e, false
	} else if strings.HasPrefix(relative, "_") {
		b.addPorts(relative)
	} else {
		b.addHosts(relative)
	}
	b.Addresses, b.Services = x.outsideAddresses(b.Locations[name]), record.Distinct(b.Services)
	b.Exists = len(b.Addresses) > 0 || len(b.Services) > 0
	// A service without tasks has no addresses. Its name may still exist as a parent domain of other services.
	idle := len(x.mesosNames()[strings.TrimSuffix(name, taskDomain)]) > 0 &&
		!x.parents()[strings.TrimSuffix(name, taskDomain)+"."+serviceZone]
	return b.Entry, b.Exists || idle && !b.hasBackends
}

// hasLocality reports whether a name, or the name of SRV records, belongs to a service with a locality. x may be nil.
func (x *mapIndex) hasLocality(name string) bool {
	if x == nil || x.Local() == nil {
		return false
	}
	return slices.ContainsFunc(x.mesosNames()[mesosServiceOf(name)], func(s *netmap.Service) bool {
		return len(s.Backends) > 0 && s.Backends[0].Locality != "" || x.Coverage(s.Name) == netmap.NearbyBackends
	})
}

// mesosServiceOf returns the part of a name, or of the name of SRV records, that may identify a service.
func mesosServiceOf(name string) string {
	service := strings.TrimSuffix(strings.TrimSuffix(name, machineDomain), taskDomain)
	if parts := strings.Split("."+service, "._"); len(parts) > 2 && !strings.HasSuffix(service, record.Zone) {
		return parts[len(parts)-2]
	}
	return service
}

// entryBuilder collects the records of one name.
type entryBuilder struct {
	record.Entry
	x           *mapIndex
	name        string
	onMachine   bool // the name is in machineDomain
	hasBackends bool // the name belongs to a service that has tasks
}

// addHosts adds the addresses of the tasks that a name refers to. The name can identify a service, an instance or a
// single task.
func (b *entryBuilder) addHosts(relative string) {
	names := b.x.mesosNames()
	for _, s := range names[relative] {
		b.hasBackends = b.hasBackends || len(s.Backends) > 0 || b.x.Coverage(s.Name) != netmap.AllBackends
		b.addLocations(b.name, serviceBackends(b.x.ForLocalClients(s))...)
	}
	if index, parent, found := strings.Cut(relative, "."); found && !b.onMachine {
		for _, s := range names[parent] {
			b.addLocations(b.name, instanceBackends(s, index)...)
		}
	}
	if parts := strings.Split(relative, "-"); len(parts) > 2 {
		prefix := strings.Join(parts[:len(parts)-2], "-")
		for _, s := range names[prefix] {
			for _, backend := range serviceBackends(s) {
				if b.x.uniqueName(prefix, backend) == relative {
					b.addLocations(b.name, backend)
				}
			}
		}
	}
}

// addPorts adds the SRV records of _SERVICE._PROTOCOL or _PORT._SERVICE._PROTOCOL.
func (b *entryBuilder) addPorts(relative string) {
	parts := strings.Split(strings.TrimPrefix(relative, "_"), "._")
	if len(parts) != 2 && len(parts) != 3 {
		return
	}
	service, protocol := parts[len(parts)-2], parts[len(parts)-1]
	for _, s := range b.x.mesosNames()[service] {
		for _, backend := range serviceBackends(b.x.ForLocalClients(s)) {
			target := b.x.uniqueName(service, backend) + taskDomain
			for _, p := range backend.Ports {
				if p.Protocol != protocol || len(parts) == 3 && dnsname.SanitizeLabel(p.Name) != parts[0] ||
					!record.IsValidName(target) {
					continue
				}
				b.Services = append(b.Services, record.Service{Host: target, Port: cmp.Or(p.Host, p.Target)})
				b.addLocations(target, backend)
				b.Targets[target] = b.x.outsideAddresses(b.Locations[target])
			}
		}
	}
}

func (b *entryBuilder) addLocations(host string, backends ...netmap.Backend) {
	for _, backend := range backends {
		l := b.x.locate(backend)
		if b.onMachine {
			l.Container = netip.Addr{}
		}
		b.Locations[host] = append(b.Locations[host], l)
	}
}

// serviceBackends returns a service's healthy tasks, or all running ones if none is healthy.
func serviceBackends(s *netmap.Service) []netmap.Backend {
	return inFirstState(s.Backends, netmap.Ready, netmap.Unready)
}

// uniqueName returns the DNS name of a single task. The name includes the agent ID, which the network map lacks for
// nodes outside the cluster network. For tasks on such nodes, the result differs from the name that package dns builds.
func (x *mapIndex) uniqueName(service string, b netmap.Backend) string {
	agent := "outside"
	if n := x.Nodes[b.Node]; n != nil && n.Agent != "" {
		agent = n.Agent
	}
	return record.UniqueName(service, b.Task, agent)
}

// locate returns the location of a service's task. For a container with mapped ports, it returns the location of the
// machine, because clients of .mesos names connect to host ports.
func (x *mapIndex) locate(b netmap.Backend) record.Location {
	n := x.Nodes[b.Node]
	if n == nil || !b.Own && b.Address != n.Address() { // outside the cluster network, or in a CNI network
		return record.Location{Address: b.Address}
	}
	l := record.Location{Node: b.Node, Address: n.Machine}
	if b.Own && !slices.ContainsFunc(b.Ports, func(p netmap.Port) bool { return p.Host != 0 }) {
		l.Container = b.Address
	}
	return l
}

// outsideAddresses returns the addresses to give to clients outside the cluster network.
func (x *mapIndex) outsideAddresses(locations []record.Location) (out []netip.Addr) {
	for _, l := range locations {
		if l.Node == x.Self && l.Container.IsValid() {
			out = append(out, l.Container)
		} else if l.Address.IsValid() {
			out = append(out, l.Address)
		}
	}
	return record.Distinct(out)
}
