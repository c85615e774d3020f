package exposure

import (
	"errors"
	"net/netip"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/object"
	"muster/node/netmap/exposed"
)

// podsRecord takes the place of a Service's name in the record of a namespace's pods. No Service can have it.
const podsRecord = "_pods"

type pod struct {
	object.Meta `json:"metadata"`
	Spec        struct{ HostNetwork bool }
	Status      struct{ PodIP string }
}

// addGroupPods lists the pods of each group's namespaces in the network map, where they count as the group's clients.
func (p *plan) addGroupPods() {
	for _, pod := range p.pods {
		path, agent := p.cluster.PathOf(pod.Namespace), p.podAgents[pod.UID]
		ip, err := netip.ParseAddr(pod.Status.PodIP)
		if path == "" || agent == "" || pod.Spec.HostNetwork || err != nil || !ip.Is4() {
			continue
		}
		name := p.recordName(pod.Namespace, podsRecord)
		if p.records[name] == nil {
			p.records[name] = &exposed.Service{
				Name: name, Cluster: p.cluster.Name, Object: pod.Namespace + "/" + podsRecord, Path: path,
			}
		}
		if record := p.records[name]; len(record.Endpoints) < maxEndpointPorts {
			record.Endpoints = append(record.Endpoints, exposed.Endpoint{Pod: pod.Name, Agent: agent, Address: ip})
		} else {
			p.warn(subject{"Pod", pod.Ref()},
				"its group's services do not admit it, because its namespace has more than %d pods", maxEndpointPorts)
		}
	}
}

// checkGroup returns an error if the group of a namespace may not use a host or a port.
func (p *plan) checkGroup(namespace, host string, port uint16) error {
	if group := p.cluster.Namespaces[namespace]; group != "" {
		return p.CheckGroup(group, host, port)
	}
	return nil
}

// hostGroups keeps the namespaces of different groups from sharing a host. Those without a group count as the group "".
type hostGroups struct {
	stored map[string][]string // the groups that have a route, by host
	chosen map[string]string   // the group that has got a route in this plan, by host
}

func (p *plan) newHostGroups(stored []exposed.Service) hostGroups {
	h := hostGroups{stored: map[string][]string{}, chosen: map[string]string{}}
	for _, s := range stored {
		namespace, _, _ := strings.Cut(s.Object, "/")
		for _, r := range s.Routes {
			if s.Cluster == p.cluster.Name {
				h.stored[r.Host] = append(h.stored[r.Host], p.cluster.Namespaces[namespace])
			}
		}
	}
	return h
}

// isForeign prefers the group that already serves a host, because an older Ingress can add the host at any time.
func (h hostGroups) isForeign(host, group string) bool {
	if owner, found := h.chosen[host]; found {
		return owner != group
	}
	return len(h.stored[host]) > 0 && !slices.Contains(h.stored[host], group)
}

// checkHost returns an error if the group of an Ingress may not have a route on a host.
func (p *plan) checkHost(i *ingress, host string) error {
	group, h := p.cluster.Namespaces[i.Namespace], p.hostGroups
	_, parent, _ := strings.Cut(host, ".")
	underWildcard := !slices.Contains(h.stored[host], group) && h.isForeign("*."+parent, group)
	if err := p.checkGroup(i.Namespace, host, 0); err != nil || !h.isForeign(host, group) && !underWildcard {
		return err
	}
	return errors.New("a namespace that is not in the same group uses the host: choose another")
}
