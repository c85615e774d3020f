package translate

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/projects"
	"muster/node/netmap"
	"muster/node/netmap/route"
	"muster/offers/extension/composelabel"
)

// bridgeNetwork is the name of the network in which each container has its own cluster address.
const bridgeNetwork = "muster"

// collectAliases finds the names, other than its ID, under which each service is known.
func (t *translator) collectAliases() {
	for _, s := range t.services {
		c := s.config
		s.addAlias(s.key, s.Name)
		if c.ContainerName != "" && s.Kind == Service {
			s.labels[composelabel.ContainerName] = strings.ToLower(c.ContainerName)
		}
		s.addAlias(s.key+".container_name", take(&c.ContainerName))
		s.addAlias(s.key+".hostname", c.Hostname)
		s.networks = sortedKeys(c.Networks)
		if usesDefaultBridge(*c) {
			s.joinDefaultBridge()
		}
		for _, name := range s.networks {
			if n := c.Networks[name]; n != nil {
				for _, alias := range take(&n.Aliases) {
					s.addAlias(s.key+".networks."+name+".aliases", alias)
				}
			}
		}
	}
	linked := map[string]string{}
	for _, s := range t.services {
		for _, link := range take(&s.config.Links) {
			name, alias, _ := strings.Cut(link, ":")
			if other := linked[alias]; alias != "" && other != "" && other != name {
				s.failAt("links", "%q is also a link to %s: an alias applies to the whole project", alias, other)
			} else if alias != "" && alias != name {
				s.warnAt("links", "the alias %q also resolves in the project's other services", alias)
			}
			if linked[alias] = name; t.byName[name] != nil {
				t.byName[name].addAlias(s.key+".links", alias)
			}
		}
	}
}

func (s *service) addAlias(key, name string) {
	alias := strings.ToLower(name)
	shadowing := slices.IndexFunc(s.services, func(o *service) bool { return o.Kind == Service && o.segment() == alias })
	switch {
	case alias == "" || alias == s.segment() || alias == "localhost":
	case !definition.ValidAlias(alias):
		s.warn(key, "%q is not a valid DNS name, so it does not resolve", name)
	case shadowing >= 0:
		s.warn(key, "%q resolves to the service %s", name, s.services[shadowing].Name)
	default:
		s.aliases = appendNew(s.aliases, alias)
	}
}

func (s *service) segment() string { return projects.IDSegment(s.Name) }

func (s *service) hostNetwork() bool {
	networks, _ := s.fields["networks"].([]definition.Network)
	return len(networks) == 0 || networks[0].Mode == definition.HostNetwork
}

func (s *service) takeNetwork() {
	c := s.config
	switch mode := take(&c.NetworkMode); mode {
	case "host": // explicitly, because a restricted group has another default
		s.fields["networks"] = []definition.Network{{Mode: definition.HostNetwork}}
	case "none":
		s.disconnect()
		fallthrough
	case "", "bridge", "default":
		s.fields["networks"] = []definition.Network{{Mode: definition.ContainerNetwork, Name: bridgeNetwork}}
		s.addOwnNames()
		s.addDefaultSysctls()
		s.joinNetworks()
	default:
		s.failAt("network_mode", "%q is not supported: use host, bridge, none or service:NAME", mode)
	}
	s.optionalParameter("hostname", take(&c.Hostname))
	s.parameter("add-host", slices.Sorted(slices.Values(take(&c.ExtraHosts).AsList("=")))...)
	s.takeNameServers()
	if search := take(&c.DNSSearch); len(search) > 0 { // the parameter replaces the whole list
		s.parameter("dns-search", netmap.ServiceName(s.out.Group))
		s.parameter("dns-search", search...)
	}
	s.parameter("dns-option", take(&c.DNSOpts)...)
}

// addDefaultHostname gives each replica a host name that outlasts its containers.
func (s *service) addDefaultHostname() {
	for _, p := range s.docker.Parameters {
		if p.Key == "hostname" {
			return
		}
	}
	if s.Kind != Service || s.hostNetwork() {
		return
	}
	const maxLength = 57 // a DNS label has 63 characters, including the replica's number
	name := projects.IDSegment(s.Project.Name) + "-" + s.segment()
	if len(name) > maxLength {
		name = fmt.Sprintf("%.*s-%.4x", maxLength-9, name, sha256.Sum256([]byte(name)))
	}
	s.parameter("hostname", name+"-"+definition.SlotTemplate)
}

// takeEndpointMode selects whether the service's names resolve to its containers or to its virtual IP.
func (s *service) takeEndpointMode() {
	mode := &s.config.Deploy.EndpointMode
	// Only a virtual IP prefers the client's site, and leads existing clients to added replicas.
	prefersVIP := *mode == "" && (s.global || s.extra["autoscale"] != nil)
	if s.Kind == Service && (*mode == "vip" || prefersVIP) {
		s.labels[composelabel.EndpointMode] = "vip"
	}
	takeIf(mode, "vip", "dnsrr")
}

// addOwnNames makes the service's names resolve to the container itself, as in Docker. Servers often listen on their
// own name, which is impossible with a virtual IP. A node that resolves names to containers omits these entries.
func (s *service) addOwnNames() {
	names := slices.Concat([]string{s.segment()}, s.aliases)
	if slices.Contains(names, strings.ToLower(s.Name)) {
		names = appendNew(names, s.Name) // musl matches /etc/hosts case-sensitively
	}
	for _, name := range names {
		if s.config.ExtraHosts[name] == nil {
			s.parameter("add-host", name+"=container-address")
		}
	}
}

// addDefaultSysctls gives the service's own network namespace the settings that it would have in Docker.
func (s *service) addDefaultSysctls() {
	add := func(name, value string) {
		if _, set := s.config.Sysctls[name]; !set {
			s.parameter("sysctl", name+"="+value)
		}
	}
	add("net.ipv4.ip_unprivileged_port_start", "0")
	if s.config.Privileged || listsCapability(s.config.CapAdd, "NET_ADMIN", "ALL") {
		add("net.ipv4.ip_forward", "1") // a namespace inherits it from Docker's host; VPN servers rely on it
	}
}

const sshPort = 22

// reservedPorts holds the ports that a node with default settings does not publish.
var reservedPorts = map[int]string{5050: "API", 5051: "agent API"}

func (s *service) takePorts(container map[string]any) {
	if s.hostNetwork() {
		s.fields["portDefinitions"] = []any{}
		if take(&s.config.Expose); len(take(&s.config.Ports)) > 0 {
			s.noteAt("ports", "has no effect in the host network, as in Docker")
		}
		if s.several() && !s.global {
			s.Constraints = append(s.Constraints, definition.Constraint{"hostname", "UNIQUE"})
		}
		return
	}
	mappings := []map[string]any{}
	declare := func(port int, protocol string) map[string]any {
		for _, m := range mappings {
			if m["containerPort"] == port && m["protocol"] == protocol {
				return m
			}
		}
		mappings = append(mappings, map[string]any{"containerPort": port, "protocol": protocol})
		return mappings[len(mappings)-1]
	}
	s.config.Ports = foldPortRanges(s.config.Ports)
	for i := range s.config.Ports {
		p := &s.config.Ports[i]
		if p.Protocol = cmp.Or(strings.ToLower(p.Protocol), "tcp"); p.Protocol != "tcp" && p.Protocol != "udp" {
			continue // reported as unused
		}
		x, mapping := s.takePortExtension(p), map[string]any{}
		if x.end == 0 {
			mapping = declare(int(p.Target), p.Protocol)
		}
		if name := take(&p.Name); name != "" {
			mapping["name"] = name
		}
		s.takePort(p, x, mapping)
	}
	// All ports are reachable within the cluster, but ingress routes can refer only to declared ports.
	for _, text := range take(&s.config.Expose) {
		number, protocol, _ := strings.Cut(text, "/")
		if port, err := strconv.Atoi(number); err == nil {
			declare(port, cmp.Or(protocol, "tcp"))
		}
	}
	routes, _ := s.extra["expose"].([]any)
	for _, entry := range routes {
		fields, _ := entry.(map[string]any)
		if port, ok := fields["port"].(int); ok {
			declare(port, "tcp")
		}
	}
	if container["portMappings"] = mappings; len(s.published) > 0 {
		s.fields["publish"] = s.published
	}
}

func (s *service) takePort(p *types.ServicePortConfig, x portExtension, mapping map[string]any) {
	take(&p.AppProtocol)                                // only a hint
	first, _, _ := strings.Cut(take(&p.Published), "-") // of a range, any one port may be used
	port, err := strconv.Atoi(cmp.Or(first, "0"))
	out := definition.Published{Port: port, TargetPort: int(take(&p.Target)), Protocol: take(&p.Protocol), EndPort: x.end}
	if ip, err := netip.ParseAddr(p.HostIP); err == nil && ip.IsUnspecified() {
		take(&p.HostIP)
	}
	out.Address = take(&p.HostIP)
	onHost, isMail := take(&p.Mode) == "host", port != 0 && route.IsMailPort(out.TargetPort)
	if onHost || isMail || s.extra["allowFrom"] != nil || x.end != 0 {
		out.Nodes = definition.InstanceNodes
	}
	out.Nodes = cmp.Or(x.nodes, out.Nodes)
	if onHost && out.Nodes != definition.InstanceNodes {
		s.failAt("ports", "x-muster.nodes: got %q, but `mode: host` opens a port only on the nodes with an instance: "+
			"remove one of them", x.nodes)
	}
	switch {
	case err != nil:
		s.failAt("ports", "%q is not a port number", first)
	case s.internal:
		s.warnAt("ports", "are not published, as in Docker, because all of the service's networks are internal")
	case port == 0 && out.Address != "":
		s.warnAt("ports", "port %d is not published: an address such as %s needs a fixed port", out.TargetPort, out.Address)
	case port == 0:
		mapping["hostPort"] = 0
	case !slices.Contains(s.published, out):
		if port == sshPort {
			s.PublishesSSH = true
		} else if use := reservedPorts[port]; use != "" {
			const offset = 10000
			s.warnAt("ports", "nodes reserve port %d for their %s: replace the entry with another port, such as "+
				"`%d:%d/%s`; containers still connect to %s:%[4]d",
				port, use, port+offset, out.TargetPort, out.Protocol, s.Name)
		}
		for _, other := range s.services {
			if other != s && slices.ContainsFunc(other.published, out.Overlaps) {
				s.failAt("ports", "%s is also published by %s", out, other.Name)
			}
		}
		s.published = append(s.published, out)
	}
}

// explainClientAddresses says which clients the service cannot identify, and which of those the nodes refuse.
func (s *service) explainClientAddresses(a *definition.App) {
	const reason = "a mail server would see a private address and might relay for anyone"
	for _, p := range a.Publish {
		preserves := p.ClientAddress == "" || p.ClientAddress == definition.PreserveClientAddress
		if preserves && p.Protocol != "udp" && (route.IsMailPort(p.Port) || route.IsMailPort(p.TargetPort)) {
			s.warnAt("ports", "port %d refuses other machines unless they connect to a node that runs the service, "+
				"which can see their addresses: otherwise %s", p.Port, reason)
		} else if preserves && p.Nodes != definition.InstanceNodes && p.Address == "" && !s.global {
			s.noteAt("ports", "clients of other nodes arrive from a private address: if the service has rules for "+
				"addresses, give its ports `mode: host`")
		}
	}
	for _, e := range a.Expose {
		if port, _ := a.TCPPort(e.Port); (route.Route{Listen: uint16(e.Listen), Port: uint16(port.Number)}).IsMail() {
			s.warnAt(extensionKey+".expose", "the ingress does not open port %d, because %s: use ports",
				e.Listen, reason)
		}
	}
}

// takeNetworks marks the supported keys of the top-level networks as used.
func (t *translator) takeNetworks() {
	for name, n := range t.Project.Networks {
		take(&n.Name)
		take(&n.Attachable)
		take(&n.Internal)
		take(&n.External)
		takeIf(&n.Driver, "bridge", "overlay")
		t.checkNetworkDriver(name, &n)
		t.checkDriverOptions(name, &n)
		takeIf(&n.Ipam.Driver, "default")
		if n.EnableIPv4 != nil && *n.EnableIPv4 {
			take(&n.EnableIPv4)
		}
		if n.EnableIPv6 != nil && !*n.EnableIPv6 {
			take(&n.EnableIPv6)
		}
		t.Project.Networks[name] = n
	}
}
