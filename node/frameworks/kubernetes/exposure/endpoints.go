package exposure

import (
	"cmp"
	"math"
	"net/netip"
	"slices"

	"muster/node/netmap/exposed"
)

// maxEndpointPorts limits the size of a record: its pods times their ports.
const maxEndpointPorts = 2000

// addEndpoints adds the serving pods to the records.
func (p *plan) addEndpoints() {
	for _, slice := range p.slices {
		record := p.records[p.recordName(slice.Namespace, slice.Labels["kubernetes.io/service-name"])]
		if record != nil && p.byName[record.Object] != nil {
			record.Endpoints = append(record.Endpoints, p.endpointsOf(slice, p.byName[record.Object])...)
		}
	}
	for _, record := range p.records {
		if len(record.Endpoints) == 0 {
			continue
		}
		all, s := record.Endpoints, p.byName[record.Object]
		slices.SortStableFunc(all, func(a, b exposed.Endpoint) int { return cmp.Compare(a.Pod, b.Pod) })
		if limit := max(1, maxEndpointPorts/max(1, len(s.Spec.Ports))); len(all) > limit {
			p.warn(s.subject(), "clients outside Kubernetes reach only %d of its pods", limit)
			all = readyFirst(all)[:limit]
		}
		// Like kube-proxy, use terminating pods while there are no others.
		if !slices.ContainsFunc(all, func(e exposed.Endpoint) bool { return !e.Draining }) {
			for i := range all {
				all[i].Draining = false
			}
		}
		record.Endpoints = all
	}
}

func readyFirst(all []exposed.Endpoint) []exposed.Endpoint {
	var ready, draining []exposed.Endpoint
	for _, e := range all {
		if e.Draining {
			draining = append(draining, e)
		} else {
			ready = append(ready, e)
		}
	}
	return append(ready, draining...)
}

func (p *plan) endpointsOf(slice *endpointSlice, s *service) (all []exposed.Endpoint) {
	var ports []exposed.Port
	for _, port := range s.Spec.Ports {
		for _, target := range slice.Ports {
			if target.Name == port.Name && port.protocol() != "sctp" && target.Port > 0 && target.Port <= math.MaxUint16 {
				ports = append(ports, exposed.Port{Protocol: port.protocol(), Virtual: port.Port, Target: uint16(target.Port)})
			}
		}
	}
	for _, e := range slice.Endpoints {
		ready := e.Conditions.Ready == nil || *e.Conditions.Ready
		serving := ready || e.Conditions.Serving != nil && *e.Conditions.Serving
		agent := p.podAgents[e.TargetRef.UID]
		if !serving || agent == "" || len(e.Addresses) == 0 {
			continue
		}
		if ip, err := netip.ParseAddr(e.Addresses[0]); err == nil && ip.Is4() {
			all = append(all, exposed.Endpoint{Pod: e.TargetRef.Name, Agent: agent, Address: ip, Ports: ports, Draining: !ready})
		}
	}
	return all
}
