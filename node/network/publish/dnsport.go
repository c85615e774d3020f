package publish

import (
	"maps"
	"net"
	"net/netip"
	"strings"
)

// expandDNSPort replaces port 53 on all addresses with a socket for each of the machine's addresses, and reports whether
// it did. A wildcard socket would conflict with the cluster's DNS server, and with a local one such as systemd-resolved.
func (f *forwarder) expandDNSPort(wanted map[socketKey]target) (_ map[socketKey]target, expanded bool) {
	for _, key := range []socketKey{{port: dnsPort}, {port: dnsPort, udp: true}} {
		t, found := wanted[key]
		if !found {
			continue
		}
		if !expanded {
			wanted, expanded = maps.Clone(wanted), true
			if addresses, err := machineAddresses(); err != nil {
				f.log.Warn("failed to list the machine's addresses; keeping the previous ones", "err", err)
			} else {
				f.addresses = addresses
			}
		}
		delete(wanted, key)
		for _, key.ip = range f.addresses {
			wanted[key] = t
		}
	}
	return wanted, expanded
}

// mayOpenDNSPort reports whether a service may publish port 53. Instances in the host network may need the
// port themselves.
func (t target) mayOpenDNSPort() bool {
	return t.allowsDNSPort && (t.port.Target != dnsPort || !t.machine.IsValid())
}

// machineAddresses returns the IPv4 addresses at which other machines can reach this one, outside the cluster network.
func machineAddresses() (found []netip.Addr, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, i := range interfaces {
		if strings.HasPrefix(i.Name, "muster") {
			continue
		}
		addresses, err := i.Addrs()
		if err != nil {
			return nil, err
		}
		for _, a := range addresses {
			if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil && n.IP.IsGlobalUnicast() {
				found = append(found, netip.AddrFrom4([4]byte(n.IP.To4())))
			}
		}
	}
	return found, nil
}
