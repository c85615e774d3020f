package publish

import (
	"cmp"
	"math/rand/v2"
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

// target is the destination of a socket's traffic.
type target struct {
	service   string
	addresses []netip.AddrPort // empty if no instance can accept connections
}

// pick returns a random address, or the zero value if there is none.
func (t target) pick() netip.AddrPort {
	if len(t.addresses) == 0 {
		return netip.AddrPort{}
	}
	return t.addresses[rand.IntN(len(t.addresses))]
}

// wantedPorts returns the sockets that the local node should have open.
func wantedPorts(m *netmap.Map) map[socketKey]target {
	if m.Local() == nil {
		return nil
	}
	wanted := map[socketKey]target{}
	for _, s := range m.Services {
		for _, p := range s.Published {
			t, open := target{s.ID, []netip.AddrPort{netip.AddrPortFrom(s.VIP, p.Target)}}, true
			if p.Local {
				t.addresses, open = localAddresses(m, s, p.Target)
			}
			if open {
				wanted[socketKey{p.Address, p.Port, p.UDP}] = t
			}
		}
	}
	return wanted
}

// localAddresses returns the addresses of a service's usable instances on the local node. It also reports whether the
// node has any instance.
func localAddresses(m *netmap.Map, s *netmap.Service, port uint16) (addresses []netip.AddrPort, found bool) {
	usable := s.UsableState()
	for _, b := range s.Backends {
		if b.Node != m.Self || !b.Own {
			continue
		}
		if found = true; b.State == usable {
			addresses = append(addresses, netip.AddrPortFrom(b.Address, port))
		}
	}
	return addresses, found
}

func sorted(ports []Port) []Port {
	slices.SortFunc(ports, func(a, b Port) int {
		tcpFirst := cmp.Compare(strconv.FormatBool(a.UDP), strconv.FormatBool(b.UDP))
		return cmp.Or(cmp.Compare(a.Port, b.Port), tcpFirst, cmp.Compare(a.Service, b.Service), cmp.Compare(a.Error, b.Error))
	})
	return ports
}
