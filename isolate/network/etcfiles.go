package network

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"muster/isolate"
	"muster/isolate/network/bridge"
)

// writeEtcFiles writes the container's hosts, hostname and resolv.conf files.
func (s *Step) writeEtcFiles(spec *isolate.Spec, r *record, h containerDir) error {
	var hosts bytes.Buffer
	fmt.Fprintln(&hosts, "127.0.0.1 localhost")
	fmt.Fprintln(&hosts, "::1 localhost ip6-localhost ip6-loopback")
	own := netip.AddrFrom4([4]byte{127, 0, 1, 1})
	for _, j := range r.Joined {
		if addresses := j.addresses(); len(addresses) > 0 {
			own = addresses[0].Addr() // list only the first address, as Mesos does
			break
		}
	}
	fmt.Fprintln(&hosts, own, r.Hostname)
	resolv, err := s.resolv(spec, r)
	if err != nil {
		return err
	}
	if spec.Replica != nil && slices.Contains(parseResolv(string(resolv)).Search, s.cfg.projectDomain) {
		own = netip.Addr{} // the service's names in this file would hide its other replicas
	}
	extra, err := extraHosts(spec.Container, r.gateway(), own)
	if err != nil {
		return fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	for _, line := range extra {
		fmt.Fprintln(&hosts, line)
	}
	for name, body := range map[string][]byte{"hosts": hosts.Bytes(), "hostname": []byte(r.Hostname + "\n"), "resolv.conf": resolv} {
		if err := writeWorldReadable(h.file(name), body); err != nil {
			return err
		}
	}
	return nil
}

// writeWorldReadable writes a file with mode 0644, regardless of the umask.
func writeWorldReadable(path string, body []byte) error {
	if err := os.WriteFile(path, body, 0o644); err != nil {
		return err
	}
	return os.Chmod(path, 0o644)
}

// resolv returns a container's resolv.conf. The name servers come from the first source that has any: the container's
// Docker parameters, its networks, the cluster's DNS server, or the host.
func (s *Step) resolv(spec *isolate.Spec, r *record) ([]byte, error) {
	asked, err := dnsParameters(spec.Container)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", isolate.ErrStart, err)
	}
	var out dns
	projectNames := false
	for _, j := range r.Joined {
		if len(j.DNS.Nameservers) > 0 {
			out = out.merge(j.DNS)
		} else {
			out = out.merge(s.cfg.dns.forNetwork(spec.Container, j.Name))
		}
	}
	if len(out.Nameservers) == 0 {
		host, err := hostDNS()
		if err != nil {
			return nil, err
		}
		var cluster netip.Addr
		if !isolate.NeedsNetworkNamespace(spec.Container) {
			cluster = s.cfg.resolver(netip.Addr{})
		} else if i := slices.IndexFunc(r.Joined, func(j joined) bool { return j.Lease != nil }); i >= 0 {
			cluster = s.cfg.resolver(bridge.Gateway(*r.Joined[i].Lease))
		}
		if cluster.IsValid() && len(asked.Nameservers) == 0 {
			host = s.withClusterDNS(host, cluster, spec)
			projectNames = spec.ProjectNames && slices.ContainsFunc(r.Joined, joined.isRouted)
		}
		if len(host.Nameservers) == 0 && len(asked.Nameservers) == 0 && len(r.Joined) > 0 {
			s.warnNoNameServer.Do(func() {
				s.log.Warn("containers with their own network have no name server, because /etc/resolv.conf lists "+
					"none that they can reach; set default_container_dns", "container_id", spec.ID)
			})
		}
		out = host
	}
	if len(asked.Nameservers) > 0 {
		out.Nameservers = asked.Nameservers
	}
	if len(asked.Search) > 0 {
		out.Search = asked.Search
	}
	if projectNames {
		out = out.withProject(groupOf(spec), s.cfg.clusterDomain, s.cfg.projectDomain)
	}
	if len(asked.Options) > 0 {
		out.Options = asked.Options
	}
	return out.text(), nil
}

// defaultHostname returns the host name of a container that requests none. As in Mesos, it is the container's ID
// without the parent's prefix.
func defaultHostname(id isolate.ID) string {
	name := string(id)
	name = name[strings.LastIndexByte(name, '.')+1:]
	return name[:min(len(name), 63)]
}

// clusterHostname returns the default host name of a container in the cluster network, such as 4f9c21aa-10-213-1-2.
// Every node's DNS server derives the address from the name, so the name resolves as soon as the container starts.
func clusterHostname(id isolate.ID, address netip.Addr) string {
	return fmt.Sprintf("%.8s-%s", defaultHostname(id), strings.ReplaceAll(address.String(), ".", "-"))
}
