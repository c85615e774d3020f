package nameserver

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"muster/node/netmap"
	"muster/node/network/dns/record"
)

// ProjectDomain is the search domain of Compose containers. The meaning of its names depends on the client.
const ProjectDomain = "compose.internal"

const (
	projectZone = ProjectDomain + "."
	// startupPeriod is how long after a container's start its queries wait for the project's other containers. Later
	// queries do not wait, because servers such as Redis Sentinel block while they resolve a failed peer.
	startupPeriod = 10 * time.Second
	startupPoll   = 20 * time.Millisecond
)

// answerProjectName answers a query in projectZone. A name that the project lacks is searched in the domains that
// ProjectDomain replaces.
func (h *handler) answerProjectName(q *dns.Msg, x *mapIndex, c *Container) *dns.Msg {
	if rcode := checkQuery(q); rcode != dns.RcodeSuccess {
		return failure(q, rcode)
	}
	short, below := strings.CutSuffix(strings.ToLower(q.Question[0].Name), "."+projectZone)
	if !below {
		return record.Entry{Exists: true}.Answer(q, projectZone)
	}
	addresses, inProject := h.awaitContainers(x, c, short)
	inGroup := short + "." + netmap.ServiceName(c.Compose.Group) + "."
	if !inProject && len(x.addresses(inGroup)) > 0 {
		addresses = nil // any service of the own group takes precedence over other projects
	}
	for _, name := range []string{inGroup, short + "." + serviceZone} {
		if inProject || len(addresses) > 0 {
			break
		}
		fetched, ok := h.fetchName(x, name, serviceZone)
		if !ok {
			return failure(q, dns.RcodeServerFailure)
		}
		if name != inGroup && c.Compose.StaysInNetworks && fetched.isTopLevelService(short) {
			break // the project's own service of that name may be in an inactive profile
		}
		h.keepName(fetched, name)
		addresses = fetched.addresses(name)
	}
	return h.containerEntry(x, c, addresses).Answer(q, projectZone)
}

// isTopLevelService reports whether a short name belongs to a service outside all groups.
func (x *mapIndex) isTopLevelService(short string) bool {
	name := netmap.ServiceName("/" + short)
	return !strings.Contains(short, ".") && (x.Services[name] != nil || x.aliases()[name] != nil)
}

// awaitContainers is like resolveCompose, but lets a new container wait for a service that starts at the same time.
func (h *handler) awaitContainers(x *mapIndex, c *Container, name string) (addresses []netip.Addr, inProject bool) {
	for start := time.Now(); ; x = h.indexOf(h.currentSources()) {
		addresses, inProject = x.resolveCompose(c, name, x.serviceAddresses)
		switch {
		case len(addresses) > 0:
			return addresses, inProject
		case name == path.Base(c.Service): // the map lacks the container's own service so far
			return []netip.Addr{c.Address}, true
		case time.Since(c.Started).Abs() >= startupPeriod || time.Since(start) >= fetchTimeout || !x.mayStart(c, name):
			return nil, inProject
		}
		time.Sleep(startupPoll)
	}
}

// mayStart reports whether a name belongs to a service that a container can resolve once it runs.
func (x *mapIndex) mayStart(c *Container, name string) bool {
	for s := range x.composeHosts(c, name, x.serviceAddresses) {
		if c.Compose.Resolves(s.Compose) {
			return true
		}
	}
	return false
}

// serviceLookup resolves a service's name or alias for a container.
type serviceLookup func(*Container, *netmap.Service) []netip.Addr

// virtualAddress is the serviceLookup for the names in a project's group, such as db.shop.muster.
func virtualAddress(_ *Container, s *netmap.Service) []netip.Addr { return []netip.Addr{s.VIP} }

// serviceAddresses is the serviceLookup for short names.
func (x *mapIndex) serviceAddresses(c *Container, s *netmap.Service) (out []netip.Addr) {
	isOwn := s.ID == c.Service
	if isOwn {
		out = []netip.Addr{c.Address} // a server can listen on its own name before the map lists it
	}
	needsVIP := func(b netmap.Backend) bool { return !b.Own || b.Locality != "" }
	switch {
	case !s.Compose.ResolvesToVIP() && x.Coverage(s.Name) == netmap.AllBackends &&
		!slices.ContainsFunc(s.Backends, needsVIP):
		for index, b := range s.Replicas() {
			if !isOwn || strconv.Itoa(index) != c.Instance {
				out = append(out, b.Address)
			}
		}
	case !isOwn:
		out = []netip.Addr{s.VIP}
	}
	return out
}

// containerName returns CONTAINER.NETWORK for an address, as Docker does, or "" if c cannot resolve that name.
func (x *mapIndex) containerName(c *Container, address netip.Addr) string {
	if !address.IsValid() {
		return ""
	}
	s, index := x.composeNames().byAddress[address], -1
	if own, err := strconv.Atoi(c.Instance); err == nil && address == c.Address {
		s, index = x.Services[netmap.ServiceName(c.Service)], own
	}
	if s == nil || !c.Compose.Resolves(s.Compose) {
		return ""
	}
	for _, b := range s.Backends {
		if b.Address == address && b.Index != nil {
			index = *b.Index
		}
	}
	name := fmt.Sprintf("%s-%s-%d", path.Base(s.Compose.Group), path.Base(s.ID), index+1)
	if given := s.Compose.ContainerName; given == path.Base(s.ID) || slices.Contains(s.Aliases, given) {
		name = given
	}
	if shared := c.Compose.SharedNetworks(s.Compose); len(shared) > 0 {
		name += "." + strings.ToLower(path.Base(shared[0]))
	}
	if index < 0 || !record.IsValidName(name+".") {
		return ""
	}
	return name + "."
}
