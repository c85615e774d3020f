package netmap

import (
	"net/netip"
	"slices"
	"strings"

	"muster/offers/extension/composelabel"
)

// NoNetwork is the only network of a container with network_mode none. Docker reserves this name.
const NoNetwork = "none"

// MaxLabelLength limits the values of the labels, because every node receives them. Longer values are ignored.
const MaxLabelLength = 2048

// MaxNetworks limits the networks of one service, because nodes compare the lists of every pair of containers. Further
// networks are ignored.
const MaxNetworks = 64

// Compose describes the place of a service or job in the networks of its Compose project.
type Compose struct {
	Group   string `json:"group"`   // identifies the project; unlike the labels, a deployer cannot forge it
	Project string `json:"project"` // as in the Compose file, after any parent group: team-a/blog
	Service string `json:"service"` // as in the Compose file

	// Networks is empty if the project has only its default network, or if the service has no such label.
	Networks []string     `json:"networks,omitempty"`
	Internal bool         `json:"internal,omitempty"` // its containers reach nothing outside the cluster network
	DNS      []netip.Addr `json:"dns,omitempty"`      // replaces the machine's name servers

	// StaysInNetworks limits its short names to its networks, and with Internal its connections too.
	StaysInNetworks bool `json:"stays,omitempty"`
	// MembersOnly narrows Service.AllowFrom to the containers that share one of its networks.
	MembersOnly bool `json:"members_only,omitempty"`

	Addresses map[string]netip.Addr `json:"addresses,omitempty"` // the fixed IPv4 addresses, by network

	UsesVIP       bool   `json:"uses_vip,omitempty"` // see ResolvesToVIP
	ContainerName string `json:"container_name,omitempty"`

	Single bool `json:"single,omitempty"` // the service has one instance
	Tenant bool `json:"tenant,omitempty"` // the service is or was a tenant's, so it adds no names to other projects

	// CurrentEdition remains for 0.7.0, whose nodes read it. Its leader and its CLI can also store a definition without
	// that label which node/migrate has yet to convert. Such a service must keep its virtual IP, and not open port 53.
	CurrentEdition bool `json:"direct,omitempty"`
}

// ParseCompose reads the labels of the service or job with the given path. It returns nil outside a Compose project.
func ParseCompose(path string, label func(key string) string) *Compose {
	value := func(key string) string {
		if v := label(key); len(v) <= MaxLabelLength {
			return v
		}
		return ""
	}
	group, project := path[:max(strings.LastIndexByte(path, '/'), 0)], value(composelabel.Project)
	// A subgroup can have its own deployer, who must not become a part of the project.
	if project == "" || strings.Count(group, "/") != strings.Count(project, "/")+1 {
		return nil
	}
	c := &Compose{Group: group, Project: project, Service: value(composelabel.Service)}
	c.CurrentEdition = value(composelabel.Edition) == composelabel.CurrentEdition
	c.UsesVIP = value(composelabel.EndpointMode) == "vip"
	c.StaysInNetworks = value(composelabel.Reach) != composelabel.WholeCluster
	c.ContainerName = value(composelabel.ContainerName)
	if names := value(composelabel.Networks); names != "" {
		c.Internal = value(composelabel.Internal) == "true"
		c.MembersOnly = c.Internal
		for name := range strings.SplitSeq(names, ",") {
			if len(c.Networks) < MaxNetworks && !slices.Contains(c.Networks, name) {
				c.Networks = append(c.Networks, name)
			}
		}
	}
	for text := range strings.SplitSeq(value(composelabel.DNS), ",") {
		if server, err := netip.ParseAddr(text); err == nil {
			c.DNS = append(c.DNS, server.Unmap())
		}
	}
	for entry := range strings.SplitSeq(value(composelabel.Addresses), ",") {
		network, text, _ := strings.Cut(entry, "=")
		if address, err := netip.ParseAddr(text); err == nil && address.Is4() {
			if c.Addresses == nil {
				c.Addresses = map[string]netip.Addr{}
			}
			c.Addresses[network] = address
		}
	}
	return c
}

// HasNetworks reports whether networks may limit the containers' connections. c may be nil.
func (c *Compose) HasNetworks() bool { return c != nil && len(c.Networks) > 0 }

// Disconnected reports whether the containers have network_mode none.
func (c *Compose) Disconnected() bool { return slices.Contains(c.Networks, NoNetwork) }

// SharedNetworks returns the networks that both have joined.
func (c *Compose) SharedNetworks(other *Compose) (shared []string) {
	for _, name := range c.Joined() {
		if name != NoNetwork && slices.Contains(other.Joined(), name) {
			shared = append(shared, name)
		}
	}
	return shared
}

// Joined returns Networks, or else the default network.
func (c *Compose) Joined() []string {
	if c.HasNetworks() {
		return c.Networks
	}
	return []string{c.Project + "_default"}
}

// SeparatedFrom reports whether both belong to one project and have no network in common. Either may be nil.
func (c *Compose) SeparatedFrom(other *Compose) bool {
	return c.HasNetworks() && other.HasNetworks() && c.Group == other.Group && len(c.SharedNetworks(other)) == 0
}

// Excludes reports whether c admits only the members of its networks, and client is not one. Either may be nil.
func (c *Compose) Excludes(client *Compose) bool {
	return c != nil && c.MembersOnly && (client == nil || len(c.SharedNetworks(client)) == 0)
}

// Enclosed reports whether the containers may connect only to their own node and to the members of their networks.
func (c *Compose) Enclosed() bool { return c != nil && c.Internal && c.StaysInNetworks }

// ResolvesToVIP reports whether the service's name and aliases resolve to its virtual IP instead of its containers.
func (c *Compose) ResolvesToVIP() bool { return c.UsesVIP || !c.CurrentEdition }

// MayPublishDNSPort reports whether the service may publish port 53. c is nil outside a Compose project.
func (c *Compose) MayPublishDNSPort() bool { return c != nil && c.CurrentEdition }

// Resolves reports whether the containers of c can resolve the short names of other, which may be nil.
func (c *Compose) Resolves(other *Compose) bool {
	switch {
	case other == nil:
		return false
	case c.Group == other.Group:
		return !c.SeparatedFrom(other)
	}
	// Any deployer can join any network, and must not redirect another project's connections that way.
	return !other.Tenant && len(c.SharedNetworks(other)) > 0
}

// Replicas returns the backend that currently represents each index. While an instance is replaced, it has several.
func (s *Service) Replicas() map[int]Backend {
	preference := []State{Draining, Unready, Ready}
	replicas := map[int]Backend{}
	for _, b := range s.Backends {
		if b.Index != nil && slices.Index(preference, b.State) > slices.Index(preference, replicas[*b.Index].State) {
			replicas[*b.Index] = b
		}
	}
	return replicas
}

// IsComposeService reports whether s is a service of a Compose file, and not a copy that `compose run` has made.
func (s *Service) IsComposeService() bool {
	if s.Compose == nil {
		return false
	}
	name := strings.ToLower(s.Compose.Service)
	return s.ID == s.Compose.Group+"/"+name || slices.Contains(s.Aliases, name)
}
