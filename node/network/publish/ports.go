package publish

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"muster/node/netmap"
)

// socketKey identifies a listening socket.
type socketKey struct {
	ip   netip.Addr // invalid for all addresses
	port uint16
	udp  bool
}

func (k socketKey) address() string {
	if !k.ip.IsValid() {
		return ":" + strconv.Itoa(int(k.port))
	}
	return netip.AddrPortFrom(k.ip, k.port).String()
}

func (k socketKey) status(service string, err error) Port {
	p := Port{Service: service, Port: k.port, UDP: k.udp}
	if err != nil {
		p.Error = err.Error()
	}
	return p
}

// wantedPorts returns the sockets that the local node should have open.
func wantedPorts(m *netmap.Map) map[socketKey]target {
	wanted := publishedPorts(m)
	maps.DeleteFunc(wanted, func(_ socketKey, t target) bool { return t.port.End != 0 })
	return wanted
}

// addIPv6Sockets adds a second socket for each UDP port without an address. TCP needs only one for both families.
func addIPv6Sockets(wanted map[socketKey]target) {
	for key, t := range maps.Clone(wanted) {
		if key.udp && !key.ip.IsValid() && key.port != dnsPort {
			wanted[socketKey{netip.IPv6Unspecified(), key.port, true}] = t
		}
	}
}

// publishedPorts returns the ports that the local node serves. The key of a range is its first port.
func publishedPorts(m *netmap.Map) map[socketKey]target {
	if m.Local() == nil {
		return nil
	}
	wanted := map[socketKey]target{}
	for _, s := range m.Services {
		for _, p := range s.Published {
			if p.Port == dnsPort && len(s.Backends) == 0 { // mayOpenDNSPort cannot be decided yet
				continue
			}
			t := newTarget(m, s, p)
			relays := t.vip.IsValid() && m.MatchesSelector(p.Selector)
			if !m.IsClosedPort(p.Port) && (relays || len(t.running) > 0) {
				wanted[socketKey{p.Address, p.Port, p.UDP}] = t
			}
		}
	}
	return wanted
}

func sorted(ports []Port) []Port {
	slices.SortFunc(ports, func(a, b Port) int {
		tcpFirst := cmp.Compare(strconv.FormatBool(a.UDP), strconv.FormatBool(b.UDP))
		return cmp.Or(cmp.Compare(a.Port, b.Port), tcpFirst, cmp.Compare(a.Service, b.Service), cmp.Compare(a.Error, b.Error))
	})
	return ports
}
