package exposure

import (
	"net/netip"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/spec"
	"muster/node/netmap/exposed"
	"muster/node/netmap/route"
	"muster/offers/extension/pool"
)

const (
	sourceRangesAnnotation = "service.beta.kubernetes.io/load-balancer-source-ranges"

	// proxyMode keeps kube-proxy from intercepting the pods' connections to a machine's address.
	proxyMode = "Proxy"
)

type portRequest struct {
	route.Published
	service *service
	held    bool
}

// addPorts publishes the ports of the Services. A Service keeps the ports that it holds, and the oldest gets a free one.
func (p *plan) addPorts(held exposed.Claims) {
	var kept, added []portRequest
	for _, s := range p.services {
		if len(s.Spec.ExternalIPs) > 0 {
			p.warn(s.subject(), "only pods reach its externalIPs: for other clients, use the type LoadBalancer and loadBalancerIP")
		}
		if !s.isExternal() {
			continue
		}
		p.record(s.Namespace, s.Name)
		for _, port := range p.requestedPorts(s) {
			if held.PortOwner(port) == s.Ref().String() {
				kept = append(kept, portRequest{port, s, true})
			} else {
				added = append(added, portRequest{port, s, false})
			}
		}
	}
	for _, r := range slices.Concat(kept, added) {
		p.publish(r)
	}
}

func (p *plan) requestedPorts(s *service) (ports []route.Published) {
	balanced, nodePorts := s.isLoadBalancer() && p.cluster.Exposes(spec.LoadBalancers), p.cluster.Exposes(spec.NodePorts)
	ip, err := netip.ParseAddr(s.Spec.LoadBalancerIP)
	switch {
	case !balanced && !nodePorts:
		return nil
	case s.restrictsSources():
		p.reject(s.subject(), "its ports are closed, because muster does not enforce loadBalancerSourceRanges: "+
			"use a NetworkPolicy and externalTrafficPolicy Local instead")
		return nil
	case balanced && s.Spec.LoadBalancerIP != "" && (err != nil || ip.Zone() != ""):
		p.reject(s.subject(), "loadBalancerIP: got %.80q, expected an IP address of a node", s.Spec.LoadBalancerIP)
		return nil
	}
	for _, port := range s.Spec.Ports {
		if port.protocol() == "sctp" {
			p.reject(s.subject(), "port %d is closed, because muster publishes only TCP and UDP", port.Port)
			continue
		}
		add := func(ip netip.Addr, number uint16) {
			ports = append(ports, route.Published{
				Address: ip, Port: number, Target: port.Port, UDP: port.protocol() == "udp",
				Local: s.isLocal(), PreserveClient: s.isLocal(),
			})
		}
		if balanced {
			add(ip, port.Port)
		}
		// A load balancer on one address must not be open on all others through its node port.
		if nodePorts && port.NodePort != 0 && (!balanced || port.NodePort != port.Port && !ip.IsValid()) {
			add(netip.Addr{}, port.NodePort)
		}
	}
	return ports
}

func (s *service) restrictsSources() bool {
	ranges := s.Spec.LoadBalancerSourceRanges
	if len(ranges) == 0 {
		ranges = strings.Fields(strings.ReplaceAll(s.Annotations[sourceRangesAnnotation], ",", " "))
	}
	restrictsIPv6 := strings.Contains(strings.Join(ranges, ""), ":") && !slices.Contains(ranges, "::/0")
	return len(ranges) > 0 && !slices.Contains(ranges, "0.0.0.0/0") || restrictsIPv6
}

func (p *plan) publish(r portRequest) {
	s, report := r.service, p.reject
	if s.isLoadBalancer() && r.Port != r.Target { // a load balancer works without its node port
		report = p.warn
	}
	isNodePort := exposed.IsNodePort(r.Port) &&
		slices.ContainsFunc(s.Spec.Ports, func(port servicePort) bool { return port.NodePort == r.Port })
	pools := p.podPools(s.Namespace)
	switch owner, denied := p.Claims.PortOwner(r.Published), p.checkGroup(s.Namespace, "", r.Port); {
	case denied != nil:
		report(s.subject(), "port %d is closed: %v", r.Port, denied)
	case len(pools) == 0:
		report(s.subject(), "port %d is closed, because the namespace's group may use none of the cluster's pools: "+
			"see `muster group set --pools`", r.Port)
	case owner != "":
		report(s.subject(), "port %d is closed, because %s uses it: choose another port", r.Port, owner)
	case p.IsOffered(r.Port) && !isNodePort:
		report(s.subject(), "port %d is closed, because muster offers it to tasks: choose another port", r.Port)
	case exposed.IsNodePort(r.Port) && !r.held && p.TenantPorts()[uint64(r.Port)]:
		report(s.subject(), "port %d is closed, because a muster group's service has it as a host port, "+
			"and clients can reach that service instead: choose a port that muster does not offer to tasks", r.Port)
	default:
		record := p.record(s.Namespace, s.Name)
		record.Published = append(record.Published, r.Published)
		if !p.cluster.PublishOnAllNodes {
			record.Pools = pools
		}
		p.Claims.Add("the Service "+record.Object, []route.Published{r.Published}, nil)
		if exposed.IsNodePort(r.Port) && !r.held {
			p.newNodePorts = append(p.newNodePorts, r.Published)
		}
	}
}

// podPools returns the pools in which the pods of a namespace may run. An empty result stands for none.
func (p *plan) podPools(namespace string) []string {
	names := func(s pool.Selector) []string { return strings.Split(s.String(), ",") } // names the default pool too
	group, cluster := p.cluster.Namespaces[namespace], pool.Selector(p.cluster.Pools)
	if group == "" {
		return names(cluster)
	}
	allowed := p.GroupPools(group)
	if cluster.Covers(allowed) {
		return names(allowed)
	}
	return slices.DeleteFunc(names(cluster), func(name string) bool { return !allowed.Includes(name) })
}

func (p *plan) addLoadBalancerStatuses() {
	for _, s := range p.services {
		if s.isLoadBalancer() {
			p.statuses[s.subject()] = statusChange{s.Status.LoadBalancer.Ingress, p.loadBalancerAddresses(s)}
		}
	}
}

// loadBalancerAddresses returns the addresses at which all ports of a Service lead to it.
func (p *plan) loadBalancerAddresses(s *service) []address {
	record, needsIngressPort := p.record(s.Namespace, s.Name), false
	for _, port := range s.Spec.Ports {
		if !slices.ContainsFunc(record.Published, func(open route.Published) bool {
			return open.Port == port.Port && open.UDP == (port.protocol() == "udp")
		}) {
			return nil
		}
		if !slices.Contains(p.IngressPorts, port.Port) {
			continue
		}
		if needsIngressPort = true; slices.ContainsFunc(p.Machines, Machine.servesIngress) {
			p.reject(s.subject(), "port %d is closed on the ingress nodes, because muster's ingress uses it: "+
				"choose another port, or use an Ingress", port.Port)
		}
	}
	if ip, err := netip.ParseAddr(s.Spec.LoadBalancerIP); err == nil {
		return []address{{ip.Unmap().String(), proxyMode}}
	}
	hasPod := func(m Machine) bool {
		return slices.ContainsFunc(record.Endpoints, func(e exposed.Endpoint) bool { return e.Agent == m.Agent && !e.Draining })
	}
	relays := func(m Machine) bool {
		return m.Trusted && (len(record.Pools) == 0 || (m.Agent != "" && pool.Selector(record.Pools).Includes(m.Pool)))
	}
	serves := relays
	if s.isLocal() || !slices.ContainsFunc(p.Machines, relays) {
		serves = hasPod
	}
	return p.addresses(proxyMode, func(m Machine) bool { return serves(m) && !(needsIngressPort && m.Ingress) })
}

func (m Machine) servesIngress() bool { return m.Ingress && m.Trusted }
