package exposed

import (
	"cmp"
	"slices"
	"strings"

	"muster/node/netmap/route"
)

// Claims records the owners of the nodes' ports and of the ingress's hosts. A port is claimed on all addresses, and a
// host with all its paths.
type Claims map[claim]string

type claim struct {
	host string
	port uint16
	udp  bool
}

// Add claims ports and routes for an owner.
func (c Claims) Add(owner string, published []route.Published, routes []route.Route) {
	for _, p := range published {
		for single := range p.Singles() {
			c[claim{port: single.Port, udp: p.UDP}] = owner
		}
	}
	for _, r := range routes {
		c[claim{host: r.Host, port: r.Listen}] = owner
	}
}

// AddClusters claims the ports and routes of Services for their clusters.
func (c Claims) AddClusters(all ...Service) {
	for _, s := range all {
		c.Add("the Kubernetes cluster "+s.Cluster, s.Published, s.Routes)
	}
}

// PortOwner returns the owner of a single port, or "" if it is free.
func (c Claims) PortOwner(p route.Published) string { return c[claim{port: p.Port, udp: p.UDP}] }

// RouteOwner returns the owner whose traffic a route would receive, or "". route.AnyHost does not reserve other hosts.
func (c Claims) RouteOwner(r route.Route) string {
	_, parent, _ := strings.Cut(r.Host, ".")
	return cmp.Or(c[claim{host: r.Host, port: r.Listen}], c[claim{host: "*." + parent}])
}

// HasRoute reports whether the host or port of a route is claimed. Unlike RouteOwner, it does not expand wildcards.
func (c Claims) HasRoute(r route.Route) bool { return c[claim{host: r.Host, port: r.Listen}] != "" }

// IsNodePort reports whether a port is in Kubernetes's range of node ports, which overlaps the host ports of tasks.
func IsNodePort(port uint16) bool { return port >= 30000 && port <= 32767 }

// NodePortOwner returns the owner of a node port with either protocol, or "". A task's host port includes both.
func (c Claims) NodePortOwner(port uint16) string {
	if !IsNodePort(port) {
		return ""
	}
	return cmp.Or(c[claim{port: port}], c[claim{port: port, udp: true}])
}

// NodePorts returns the claimed node ports, sorted.
func (c Claims) NodePorts() (ports []uint64) {
	for claimed := range c {
		if IsNodePort(claimed.port) {
			ports = append(ports, uint64(claimed.port))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
