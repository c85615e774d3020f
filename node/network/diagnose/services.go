package diagnose

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"muster/node/netmap"
)

// ServiceList holds the services in one node's map, sorted by name.
type ServiceList struct {
	Services []Service `json:"services"`
}

// Service is a virtual IP with its backends.
type Service struct {
	Name      string         `json:"name"`
	ID        string         `json:"id,omitempty"` // empty for a VIP from a port label
	VIP       netip.Addr     `json:"vip"`
	Ports     []string       `json:"ports"` // the declared ports, such as 80 and 53/udp
	Ready     int            `json:"ready"` // the number of backends that get new connections
	Backends  []Backend      `json:"backends"`
	AllowFrom []string       `json:"allow_from,omitempty"`
	Routes    []netmap.Route `json:"routes,omitempty"`

	Compose *netmap.Compose `json:"compose,omitempty"`
}

// Backend is a task behind a virtual IP.
type Backend struct {
	netmap.Backend
	NodeName string `json:"node_name,omitempty"` // empty if the node is outside the cluster network
	Excluded bool   `json:"excluded,omitempty"`  // its locality excludes the clients on the reporting node
}

// ListServices returns the services in m. If name is not empty, it returns only the service with that name, if any.
func ListServices(m *netmap.Map, name string) ServiceList {
	all := []Service{}
	for _, s := range m.Services {
		if name == "" || name == s.Name {
			all = append(all, describeService(m, s))
		}
	}
	slices.SortFunc(all, func(a, b Service) int { return cmp.Compare(a.Name, b.Name) })
	return ServiceList{all}
}

func describeService(m *netmap.Map, s *netmap.Service) Service {
	out := Service{
		Name: s.Name, ID: s.ID, VIP: s.VIP, Ports: []string{}, Backends: []Backend{},
		AllowFrom: s.AllowFrom, Routes: s.Routes, Compose: s.Compose,
	}
	for _, b := range s.Backends {
		backend := Backend{Backend: b, Excluded: m.LocalityExcludes(b)}
		if n := m.Nodes[b.Node]; n != nil {
			backend.NodeName = n.Name
		}
		out.Backends = append(out.Backends, backend)
		if b.State == netmap.Ready {
			out.Ready++
		}
		for _, p := range b.Ports {
			text := strings.TrimSuffix(fmt.Sprintf("%d/%s", p.Virtual, p.Protocol), "/tcp")
			if !slices.Contains(out.Ports, text) {
				out.Ports = append(out.Ports, text)
			}
		}
	}
	return out
}

// ParseService parses SERVICE or SERVICE:PORT. SERVICE is an ID such as /shop/db, a DNS name such as db.shop.muster, or
// the name or address of a VIP. It returns the service's name in the network map and the port, which is 0 if none was
// given.
func ParseService(text string) (name string, port uint16, err error) {
	name, portText, hasPort := strings.Cut(text, ":")
	if hasPort {
		if port, err = ParsePort(portText); err != nil {
			return "", 0, err
		}
	}
	name = strings.TrimSuffix(strings.ToLower(name), ".")
	if strings.Trim(name, "/") == "" {
		return "", 0, fmt.Errorf("%q names no service", text)
	}
	_, notIP := netip.ParseAddr(name)
	isName := strings.HasSuffix(name, "."+netmap.ServiceDomain) || strings.HasSuffix(name, "."+netmap.VIPDomain)
	if strings.Contains(name, "/") || notIP != nil && !isName {
		name = netmap.ServiceName(name)
	}
	return name, port, nil
}

// ParsePort parses a port number.
func ParsePort(text string) (uint16, error) {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return 0, fmt.Errorf("invalid port %q: must be a number from 1 to 65535", text)
	}
	return uint16(port), nil
}

// targets returns the backend addresses to which TCP connections to a port of the virtual IP are forwarded. It mirrors
// the kernel's rules. If no ready backend declares the port, the port number is kept, except that VIPs from port labels
// have no targets.
func (s *Service) targets(port uint16) []Connection {
	var declared, unchanged []Connection
	matches := func(p netmap.Port) bool { return p.Protocol == "tcp" && p.Virtual == port }
	for _, b := range s.Backends {
		if b.State != netmap.Ready {
			continue
		}
		c := Connection{Task: b.Task, Node: b.Node, NodeName: b.NodeName, Address: netip.AddrPortFrom(b.Address, port)}
		if i := slices.IndexFunc(b.Ports, matches); i >= 0 {
			c.Address = netip.AddrPortFrom(b.Address, b.Ports[i].Target)
			declared = append(declared, c)
		} else if s.ID != "" && b.NodeName != "" {
			unchanged = append(unchanged, c)
		}
	}
	if declared != nil {
		return declared
	}
	return unchanged
}

// firstTCPPort returns the first TCP port that a ready backend declares, or 0.
func (s *Service) firstTCPPort() uint16 {
	for _, b := range s.Backends {
		for _, p := range b.Ports {
			if b.State == netmap.Ready && p.Protocol == "tcp" {
				return p.Virtual
			}
		}
	}
	return 0
}

// admits reports whether the tasks of client may connect to s.
func (s *Service) admits(client *Service) bool {
	covers := func(allowed string) bool {
		return strings.HasPrefix(client.ID+"/", strings.TrimSuffix(allowed, "/")+"/")
	}
	if s.Compose.Excludes(client.Compose) {
		return false
	}
	return len(s.AllowFrom) == 0 || client.Name == s.Name || client.ID != "" && slices.ContainsFunc(s.AllowFrom, covers)
}
