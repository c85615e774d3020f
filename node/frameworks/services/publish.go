package services

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/netmap/route"
)

// portSelectors returns the selectors of a service's published ports, by key.
func portSelectors(a *definition.App) (all map[string]placement.Selector) {
	for _, p := range a.Publish {
		if s, found := placement.PortSelector(a, p); found {
			setKey(&all, s.Key(), s)
		}
	}
	return all
}

func publishedPorts(a *definition.App) (out []route.Published) {
	for _, p := range a.Publish {
		address, _ := netip.ParseAddr(p.Address) // invalid if empty, which means all addresses
		port := route.Published{
			Address: address, Port: uint16(p.Port), Target: uint16(cmp.Or(p.TargetPort, p.Port)),
			UDP: p.Protocol == "udp", Local: p.Nodes == definition.InstanceNodes, End: uint16(p.EndPort),
		}
		if s, found := placement.PortSelector(a, p); found {
			port.Selector = s.Key()
		}
		switch p.ClientAddress {
		case "": // a container in several networks may route its replies through another one
			port.PreserveClient = len(a.Networks) <= 1 || port.IsMail()
		case definition.PreserveClientAddress:
			port.PreserveClient = true
		case definition.ProxyProtocolV1:
			port.ProxyProtocol = 1
		case definition.ProxyProtocolV2:
			port.ProxyProtocol = 2
		}
		out = append(out, port)
	}
	return out
}

// checkPublishConflicts rejects a change that would make two services publish the same port.
func (ns *namespace) checkPublishConflicts(c Change) error {
	var changed []*definition.App
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if c[id] != nil && len(c[id].Publish) > 0 {
			changed = append(changed, c[id])
		}
	}
	if len(changed) == 0 {
		return nil
	}
	type use struct {
		service string
		definition.Published
	}
	uses := map[int][]use{} // by Port
	var ranges []use
	claim := func(a *definition.App) {
		for _, p := range a.Publish {
			if uses[p.Port] = append(uses[p.Port], use{a.ID, p}); p.EndPort != 0 {
				ranges = append(ranges, use{a.ID, p})
			}
		}
	}
	for _, a := range ns.addressRivals(c) {
		claim(a)
	}
	for _, a := range changed {
		for i, p := range a.Publish {
			candidates := slices.Clone(ranges)
			for port := p.Port; port <= p.LastPort(); port++ {
				candidates = append(candidates, uses[port]...)
			}
			for _, other := range candidates {
				if other.Overlaps(p) {
					return invalid(fmt.Sprintf("/publish(%d)", i), "%s cannot publish %s, because %s already publishes %s",
						a.ID, p, other.service, other.Published)
				}
			}
		}
		claim(a)
	}
	return nil
}
