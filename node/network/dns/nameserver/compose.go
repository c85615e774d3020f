package nameserver

import (
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/miekg/dns"

	"muster/node/netmap"
	"muster/node/network/dns/record"
)

// answerCompose answers a query of a Compose container as Docker's name server would. It returns nil if the client is
// another task, or gets the same answer as any other.
func (h *handler) answerCompose(w dns.ResponseWriter, q *dns.Msg, x *mapIndex) *dns.Msg {
	c, err := h.containers.find(addressOf(w.RemoteAddr()), x.Map)
	if err != nil {
		h.log.Debug("failed to read the record of a DNS client", "client", w.RemoteAddr(), "err", err)
	}
	name, kind := strings.ToLower(q.Question[0].Name), q.Question[0].Qtype
	if c == nil || dns.IsSubDomain(record.Zone, name) {
		return nil
	}
	x, ok := h.fetchComposeInstance(x, name)
	if !ok {
		return failure(q, dns.RcodeServerFailure)
	}
	zone, supported := x.zoneOf(name), checkQuery(q) == dns.RcodeSuccess
	if dns.IsSubDomain(projectZone, name) {
		return h.answerProjectName(q, x, c)
	}
	if pointer := x.containerName(c, reversedAddress(name)); pointer != "" && supported && zone != "" {
		return record.Entry{Exists: true, Pointer: pointer}.Answer(q, zone)
	}
	// Resolvers try the project's domain first. An answer there keeps them from trying the machine's search domains.
	if short, ok := strings.CutSuffix(name, "."+netmap.ServiceName(c.Compose.Group)+"."); ok && supported {
		addresses, inProject := x.resolveCompose(c, short, virtualAddress)
		if inProject || len(addresses) > 0 && len(x.addresses(name)) == 0 {
			return h.containerEntry(x, c, addresses).Answer(q, zone)
		}
	}
	if zone != "" {
		return nil
	}
	if supported && (kind == dns.TypeA || kind == dns.TypeAAAA) {
		if addresses, _ := h.awaitContainers(x, c, strings.TrimSuffix(name, ".")); len(addresses) > 0 {
			return h.containerEntry(x, c, addresses).Answer(q, name)
		}
	}
	if f := h.containers.forwarder(c, h.currentSources().own); f != nil {
		return f.forward(w.RemoteAddr().Network(), q)
	}
	if c.Compose.Internal { // queries could carry data out of the network
		return failure(q, dns.RcodeNameError)
	}
	return nil
}

// containerEntry returns the records of a name that has resolved to the given addresses for a container.
func (h *handler) containerEntry(x *mapIndex, c *Container, addresses []netip.Addr) record.Entry {
	return h.omitUnresponsive(record.Entry{Exists: len(addresses) > 0, Addresses: addresses}, x, c.Address)
}

// composeNames holds the services of all Compose projects by their names, without a domain.
type composeNames struct {
	services   map[string][]*netmap.Service   // by name and alias
	containers map[string][]*netmap.Service   // by PROJECT-SERVICE
	byAddress  map[netip.Addr]*netmap.Service // by the address of each container
}

func (x *mapIndex) buildComposeNames() composeNames {
	names := composeNames{map[string][]*netmap.Service{}, map[string][]*netmap.Service{}, map[netip.Addr]*netmap.Service{}}
	for _, s := range x.Services {
		if s.Compose == nil {
			continue
		}
		for _, b := range s.Backends {
			if b.Own {
				names.byAddress[b.Address] = s
			}
		}
		own := append([]string{path.Base(s.ID)}, s.Aliases...)
		for _, name := range own {
			if owner := x.Services[netmap.ServiceName(s.Compose.Group+"/"+name)]; owner == nil || owner == s {
				names.services[name] = append(names.services[name], s)
			}
		}
		// A host name is made of the segments of the ID, and a container's name of the names in the file.
		prefixes := []string{path.Base(s.Compose.Group) + "-" + own[0]}
		if s.IsComposeService() {
			prefixes = append(prefixes, path.Base(s.Compose.Project)+"-"+strings.ToLower(s.Compose.Service))
		}
		for _, prefix := range slices.Compact(prefixes) {
			names.containers[prefix] = append(names.containers[prefix], s)
		}
	}
	return names
}

// resolveCompose resolves NAME or NAME.NETWORK for a container. Its own project takes precedence over the others in its
// networks. inProject reports whether that project has the name, even if the container cannot see it.
func (x *mapIndex) resolveCompose(c *Container, name string, lookup serviceLookup) (_ []netip.Addr, inProject bool) {
	var own, foreign []netip.Addr
	stopped := false // another project must not take over the name while a service has no containers
	collect := func(host, network string) {
		for s, found := range x.composeHosts(c, host, lookup) {
			shared := c.Compose.SharedNetworks(s.Compose)
			switch {
			case network != "" && !slices.Contains(shared, network):
			case s.Compose.Group == c.Compose.Group:
				if inProject = true; !c.Compose.SeparatedFrom(s.Compose) {
					own, stopped = append(own, found...), len(found) == 0
				}
			case c.Compose.Resolves(s.Compose) && !strings.Contains(host, "."):
				foreign = append(foreign, found...)
			}
		}
	}
	collect(name, "")
	for _, network := range c.Compose.Joined() {
		if host, ok := strings.CutSuffix(name, "."+strings.ToLower(path.Base(network))); ok {
			collect(host, network)
		}
	}
	if len(own) == 0 && !stopped {
		own = foreign
	}
	return record.Distinct(own), inProject
}

// composeHosts returns the addresses of the services and containers that have a name, in all projects.
func (x *mapIndex) composeHosts(c *Container, name string, lookup serviceLookup) map[*netmap.Service][]netip.Addr {
	hosts, names := map[*netmap.Service][]netip.Addr{}, x.composeNames()
	prefix, suffix, _ := strings.CutLast(name, "-")
	if number, err := strconv.Atoi(suffix); err == nil && prefix != "" {
		for _, s := range names.containers[prefix] {
			hosts[s] = x.containerAddresses(c, s, number, lookup)
		}
	}
	for _, s := range names.services[name] {
		hosts[s] = lookup(c, s)
	}
	return hosts
}

// containerAddresses resolves PROJECT-SERVICE-NUMBER. Compose counts from 1.
func (x *mapIndex) containerAddresses(c *Container, s *netmap.Service, number int, lookup serviceLookup) []netip.Addr {
	index, only := strconv.Itoa(number-1), s.Compose.Single && number == 1
	switch {
	case s.ID == c.Service && (only || index == c.Instance):
		return []netip.Addr{c.Address} // a server can listen on its own name
	case only:
		return lookup(c, s)
	}
	return x.addresses(index + "." + s.Name)
}
