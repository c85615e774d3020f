package netmap

import (
	"encoding/hex"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
)

// BlockBits is the prefix length of a node's address blocks.
const BlockBits = 24

// CellSize is the number of nodes above which a site or service is split into cells, and their maximum average size.
const CellSize = 32

// Scope describes what a partial map contains. Anything else may exist although the map lacks it.
type Scope struct {
	Keys []Key `json:"keys,omitempty"` // the requests that the map answers, sorted

	// Services lists the services whose virtual IPs are usable, by name. The others may lack any of their backends.
	Services map[string]Coverage `json:"services,omitempty"`
	// Spares lists, by service, the nodes that are in a sample only to survive the loss of a site. Many samples have the
	// same few, so their backends are used only if no others are reachable.
	Spares map[string][]NodeID `json:"spares,omitempty"`
	// Domains lists the domains of the groups, such as shop.muster, whose direct services are all in the map.
	Domains []string `json:"domains,omitempty"`
	// TLDs lists, for ServiceDomain and each of Domains, the subdomains that contain names and are named like a common
	// top-level domain. See RulesOut.
	TLDs map[string][]string `json:"tlds,omitempty"`
	// HostLabels is the highest number of labels in a node's host name, or zero if that is unknown.
	HostLabels int `json:"host_labels,omitempty"`
	// HostDomains lists the HostDomain of every node in the cluster, or only AnyDomain if there are too many.
	HostDomains []string `json:"host_domains,omitempty"`
	// Cells is the number of cells into which the local site is split. The map has the nodes of the local cell. If
	// Cells is zero, it has all nodes and backends of the site.
	Cells uint32 `json:"cells,omitempty"`
	// TasksUnknown means that some node of the cluster has Node.TasksUnknown.
	TasksUnknown bool `json:"tasks_unknown,omitempty"`
}

// Coverage tells which backends of a service a map contains.
type Coverage string

// The levels of coverage.
const (
	NameOnly       Coverage = ""
	SampleBackends Coverage = "sample" // the service runs on many nodes, and the map has enough of them for its clients
	NearbyBackends Coverage = "nearby" // like SampleBackends, for a service with a locality; the map may have none
	AllBackends    Coverage = "all"
)

// AnyDomain in Scope.HostDomains matches every name.
const AnyDomain = "*"

// Key requests a part of the map. It has the form KIND/VALUE.
type Key string

// The kinds of keys.
const (
	KindName    = "name"
	KindMesos   = "mesos"
	KindHost    = "host"
	KindNode    = "node"
	KindSender  = "sender"
	KindAddress = "address"
	KindTasks   = "tasks"
	KindProject = "project"
	KindNetwork = "network"
)

// NameKey requests whatever has a name in ServiceDomain or VIPDomain.
func NameKey(name string) Key { return Key(KindName + "/" + FoldName(name)) }

// MesosKey requests the services that have a name among their MesosNames, or an instance such as 0.web.
func MesosKey(name string) Key { return Key(KindMesos + "/" + name) }

// HostKey requests the node with a host name.
func HostKey(name string) Key { return Key(KindHost + "/" + FoldName(name)) }

// NodeKey requests a node.
func NodeKey(id NodeID) Key { return Key(KindNode + "/" + id) }

// SenderKey requests the node whose tunnel key has the given ID.
func SenderKey(keyID []byte) Key { return Key(KindSender + "/" + hex.EncodeToString(keyID)) }

// TasksKey requests the tasks that may listen on a container's, node's or machine's address.
func TasksKey(ip netip.Addr) Key { return Key(KindTasks + "/" + ip.String()) }

// AddressKey requests the service with a virtual IP, or the node that owns any other address.
func (r Ranges) AddressKey(ip netip.Addr) Key {
	return Key(KindAddress + "/" + r.KeyAddress(ip).String())
}

// KeyAddress returns the first address that has the same AddressKey as ip.
func (r Ranges) KeyAddress(ip netip.Addr) netip.Addr {
	if r.IsVIP(ip) {
		return ip
	}
	return BlockOf(ip).Addr()
}

// ProjectKey requests the services of a container's project, and the containers that its networks may separate.
func (c *Compose) ProjectKey() Key { return Key(KindProject + "/" + c.Group) }

// Keys requests the services of a container's project and networks.
func (c *Compose) Keys() []Key {
	keys := []Key{c.ProjectKey()}
	for _, name := range c.Joined() {
		keys = append(keys, Key(KindNetwork+"/"+name))
	}
	return keys
}

// Split returns the key's kind and value.
func (k Key) Split() (kind, value string) {
	kind, value, _ = strings.Cut(string(k), "/")
	return kind, value
}

// IsVIP reports whether ip is in a range of virtual IPs.
func (r Ranges) IsVIP(ip netip.Addr) bool {
	return slices.ContainsFunc(r.VIPs, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// BlockOf returns the address block that would contain ip.
func BlockOf(ip netip.Addr) netip.Prefix { return netip.PrefixFrom(ip, BlockBits).Masked() }

// FoldName returns a DNS name in lower case and without a final dot.
func FoldName(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// HostDomain returns up to two labels from the end of a host name's domain: example.org for a.rack1.example.org.
func HostDomain(hostname string) string {
	labels := strings.Split(FoldName(hostname), ".")
	return strings.Join(labels[max(1, len(labels)-2):], ".")
}

// Cell returns the cell to which a node belongs if a set of nodes is split into the given number of cells.
func (id NodeID) Cell(cells uint32) uint32 { return crc32.ChecksumIEEE([]byte(id)) % max(cells, 1) }

// Covers reports whether the map contains everything that exists for the keys.
func (m *Map) Covers(keys ...Key) bool {
	return m.Scope == nil || !slices.ContainsFunc(keys, func(k Key) bool {
		_, found := slices.BinarySearch(m.Scope.Keys, k)
		return !found
	})
}

// Coverage tells which backends of the named service the map contains.
func (m *Map) Coverage(name string) Coverage {
	if m.Scope == nil {
		return AllBackends
	}
	return m.Scope.Services[name]
}

// IsSpare reports whether a node is among the Spares of the named service.
func (m *Map) IsSpare(name string, id NodeID) bool {
	return m.Scope != nil && slices.Contains(m.Scope.Spares[name], id)
}

// HasWholeSite reports whether the map contains all nodes and backends of the local site.
func (m *Map) HasWholeSite() bool { return m.Scope == nil || m.Scope.Cells == 0 }

// SameCell reports whether a node is at the local site and, if that is split, in the local cell.
func (m *Map) SameCell(id NodeID) bool {
	return m.SameSite(id) && (m.HasWholeSite() || id.Cell(m.Scope.Cells) == m.Self.Cell(m.Scope.Cells))
}
