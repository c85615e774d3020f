package publish

import (
	"cmp"
	"net/netip"
	"slices"

	"muster/isolate/network/cluster"
	"muster/node/netmap"
)

// Forwards returns the ports that the kernel should translate to the node's own instances.
func (c Config) Forwards(m *netmap.Map) (all []cluster.Forward) {
	for key, t := range publishedPorts(m) {
		if len(t.running) == 0 || !c.forwardsInKernel(key, t) {
			continue
		}
		f := cluster.Forward{
			Protocol: "tcp", Number: key.port, Address: key.ip, Backends: t.usable, Running: t.running,
			Remote: t.remote && !t.port.Local, YieldsToFirewall: c.YieldToFirewall,
		}
		if key.udp {
			f.Protocol = "udp"
		}
		if t.port.End == 0 {
			all = append(all, f)
		} else {
			all = append(all, c.splitRange(f, t.port.End)...)
		}
	}
	slices.SortFunc(all, func(a, b cluster.Forward) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Protocol, b.Protocol), a.Address.Compare(b.Address))
	})
	return all
}

// forwardsInKernel excludes SSHPort, which the kernel would take while sshd restarts.
func (c Config) forwardsInKernel(key socketKey, t target) bool {
	return t.port.End != 0 ||
		c.Kernel && t.port.PreserveClient && !key.ip.IsLoopback() && key.port != SSHPort && !c.isReserved(key, t)
}

func (c Config) isReserved(key socketKey, t target) bool {
	return slices.Contains(c.Reserved, key.port) || key.port == dnsPort && !t.mayOpenDNSPort()
}

// splitRange returns the parts of a range between the reserved ports. f describes its first port.
func (c Config) splitRange(f cluster.Forward, end uint16) (parts []cluster.Forward) {
	withSamePorts := func(backends []netip.AddrPort) (out []netip.AddrPort) {
		for _, b := range backends {
			out = append(out, netip.AddrPortFrom(b.Addr(), 0))
		}
		return out
	}
	f.Backends, f.Running = withSamePorts(f.Backends), withSamePorts(f.Running)
	for _, reserved := range slices.Sorted(slices.Values(c.Reserved)) {
		if reserved < f.Number || reserved > end {
			continue
		}
		if reserved > f.Number {
			f.End = reserved - 1
			parts = append(parts, f)
		}
		if reserved == end {
			return parts
		}
		f.Number = reserved + 1
	}
	f.End = end
	return append(parts, f)
}
