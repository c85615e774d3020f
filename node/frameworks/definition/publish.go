package definition

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Published is a port of the nodes that forwards connections to a service. Unlike a host port, it is not a resource:
// any port number is allowed, and any number of instances can share it.
type Published struct {
	Port       int    `json:"port"`
	TargetPort int    `json:"targetPort,omitempty"`              // port of the service; 0 means the same as Port
	Protocol   string `json:"protocol,omitempty" enum:"tcp udp"` // empty for tcp
	Address    string `json:"address,omitempty"`                 // IP address to listen on; empty for all

	// Nodes selects the nodes that open the port. Empty means those on which the service may run.
	Nodes string `json:"nodes,omitempty" enum:"all pools instances" since:"8=pools"`
	// ClientAddress selects how the service learns a client's address. Empty means preserve.
	ClientAddress string `json:"clientAddress,omitempty" enum:"preserve hide proxy-v1 proxy-v2"`
	// EndPort makes the entry a range from Port to EndPort. Only the kernel forwards it, to the same ports.
	EndPort int `json:"endPort,omitempty"`
}

// Limits of a service's published ports.
const (
	MaxPublished   = maxPorts // entries
	MaxPortRange   = 16384    // ports in one entry
	FirstRangePort = 1024     // a range would take a system port while its server restarts
)

// The values of Published.Nodes.
const (
	AllNodes      = "all"       // also those that run no tasks
	PoolNodes     = "pools"     // those in the service's pools, whatever its constraints
	InstanceNodes = "instances" // only those that run an instance
)

// The values of Published.ClientAddress.
const (
	PreserveClientAddress = "preserve" // as the source address, if the instance is on the node that the client reached
	HideClientAddress     = "hide"
	ProxyProtocolV1       = "proxy-v1"
	ProxyProtocolV2       = "proxy-v2"
)

// String returns the port in Docker's notation, such as 127.0.0.1:8080/tcp.
func (p Published) String() string {
	port := fmt.Sprintf("%d/%s", p.Port, cmp.Or(p.Protocol, "tcp"))
	if p.EndPort != 0 {
		port = fmt.Sprintf("%d-%d/%s", p.Port, p.EndPort, cmp.Or(p.Protocol, "tcp"))
	}
	switch {
	case p.Address == "":
		return port
	case strings.Contains(p.Address, ":"):
		return "[" + p.Address + "]:" + port
	}
	return p.Address + ":" + port
}

// LastPort returns the last port of a range, or else the only port.
func (p Published) LastPort() int { return max(p.Port, p.EndPort) }

// Overlaps reports whether a node cannot listen on both ports.
func (p Published) Overlaps(q Published) bool {
	a, _ := netip.ParseAddr(p.Address) // invalid if empty
	b, _ := netip.ParseAddr(q.Address)
	all := func(ip netip.Addr) bool { return !ip.IsValid() || ip.IsUnspecified() }
	return p.Port <= q.LastPort() && q.Port <= p.LastPort() && cmp.Or(p.Protocol, "tcp") == cmp.Or(q.Protocol, "tcp") &&
		(a == b || all(a) || all(b))
}

func (a *App) validatePublish(v *violations) {
	if !v.atMost("/publish", len(a.Publish), MaxPublished) {
		return
	}
	for i, p := range a.Publish {
		at := item("/publish", i)
		v.between(at+"/port", float64(p.Port), 1, maxPort)
		v.port(at+"/targetPort", p.TargetPort)
		if ip, err := netip.ParseAddr(p.Address); p.Address != "" && (err != nil || ip.Zone() != "") {
			v.add(at+"/address", "got %s, expected an IP address", quote(p.Address))
		}
		if p.EndPort != 0 {
			p.validateRange(v, at)
		}
		if slices.ContainsFunc(a.Publish[:i], p.Overlaps) {
			v.add(at, "%s is published twice", quote(p.String()))
		}
		if p.ClientAddress == ProxyProtocolV1 && p.Protocol == "udp" {
			v.add(at+"/clientAddress", `got "proxy-v1", which supports only TCP; use "proxy-v2"`)
		}
		if p.Nodes != InstanceNodes && len(a.AllowFrom) > 0 {
			v.add(at+"/nodes", `must be "instances", because allowFrom blocks connections from other nodes`)
		}
		if p.Nodes == InstanceNodes && a.NetworkMode() == HostNetwork {
			v.add(at+"/nodes", `got "instances", but instances in the host network listen on their nodes themselves`)
		}
	}
}

func (p Published) validateRange(v *violations, at string) {
	v.between(at+"/endPort", float64(p.EndPort), float64(p.Port), float64(min(p.Port+MaxPortRange-1, maxPort)))
	if p.Port < FirstRangePort {
		v.add(at+"/port", "got %d, but a range must start at %d or above", p.Port, FirstRangePort)
	}
	if cmp.Or(p.TargetPort, p.Port) != p.Port {
		v.add(at+"/targetPort", "got %d, but a range is forwarded to the same ports: remove the field", p.TargetPort)
	}
	if p.Nodes != InstanceNodes {
		v.add(at+"/nodes", `must be "instances", because a range is not forwarded to other nodes`)
	}
	if cmp.Or(p.ClientAddress, PreserveClientAddress) != PreserveClientAddress {
		v.add(at+"/clientAddress", "got %s, but a range always preserves the address", quote(p.ClientAddress))
	}
	if ip, _ := netip.ParseAddr(p.Address); ip.IsLoopback() { // the caller reports an invalid address
		v.add(at+"/address", "got %s, but a range cannot have a loopback address", quote(p.Address))
	}
}

const maxAliases = 100

// ValidAlias reports whether a name can be a service's alias. Unlike a host name, an alias may contain underscores.
func ValidAlias(name string) bool {
	invalid := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' && r != '_' }
	return len(name) <= MaxIDLength && !slices.ContainsFunc(strings.Split(name, "."), func(label string) bool {
		return label == "" || len(label) > maxHostLabel || strings.ContainsFunc(label, invalid)
	})
}

func (a *App) validateAliases(v *violations) {
	if !v.atMost("/aliases", len(a.Aliases), maxAliases) {
		return
	}
	for i, name := range a.Aliases {
		if !ValidAlias(name) {
			v.add(item("/aliases", i), "got %s, expected lower case letters, digits, hyphens and underscores, "+
				"with dots between", quote(name))
		}
	}
}
