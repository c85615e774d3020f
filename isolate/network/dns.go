package network

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// dns holds the settings of a resolv.conf file.
type dns struct {
	Nameservers []string `json:"nameservers"`
	Domain      string   `json:"domain"`
	Search      []string `json:"search"`
	Options     []string `json:"options"`
}

func (d dns) text() []byte {
	var b bytes.Buffer
	for _, n := range d.Nameservers {
		fmt.Fprintln(&b, "nameserver", n)
	}
	if d.Domain != "" {
		fmt.Fprintln(&b, "domain", d.Domain)
	}
	if len(d.Search) > 0 {
		fmt.Fprintln(&b, "search", strings.Join(d.Search, " "))
	}
	if len(d.Options) > 0 {
		fmt.Fprintln(&b, "options", strings.Join(d.Options, " "))
	}
	return b.Bytes()
}

// only returns the settings with the cluster's DNS server as the only name server. Any other server could answer first
// and report that cluster names do not exist. musl queries all servers concurrently, and glibc alternates between them
// if the rotate option is set.
func (d dns) only(server netip.Addr) dns {
	d.Nameservers = []string{server.String()}
	d.Options = slices.DeleteFunc(slices.Clone(d.Options), func(o string) bool { return o == "rotate" })
	return d
}

// merge appends the lists in the other settings to the receiver's lists. If the other settings have a domain, it
// replaces the receiver's domain.
func (d dns) merge(o dns) dns {
	d.Nameservers = append(slices.Clip(d.Nameservers), o.Nameservers...)
	d.Search = append(slices.Clip(d.Search), o.Search...)
	d.Options = append(slices.Clip(d.Options), o.Options...)
	if o.Domain != "" {
		d.Domain = o.Domain
	}
	return d
}

// defaultDNS is Mesos's ContainerDNSInfo: default DNS settings by container type, network mode and network name.
// Mesos: src/slave/flags.cpp, default_container_dns.
type defaultDNS struct {
	Mesos  []modeDNS `json:"mesos"`
	Docker []modeDNS `json:"docker"`
}

type modeDNS struct {
	Mode    string `json:"network_mode"`
	Network string `json:"network_name"` // "" applies to all networks without a specific entry
	DNS     dns    `json:"dns"`
}

func parseDNS(text string) (d defaultDNS, err error) {
	if text == "" {
		return d, nil
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&d); err != nil {
		return d, fmt.Errorf("decode: %w", err)
	}
	return d, errors.Join(check("mesos", d.Mesos, "CNI"), check("docker", d.Docker, "BRIDGE", "USER"))
}

func check(kind string, all []modeDNS, modes ...string) error {
	seen := map[string]bool{}
	for i, m := range all {
		if !slices.Contains(modes, m.Mode) {
			return fmt.Errorf("%s[%d]: network_mode %q must be one of %v", kind, i, m.Mode, modes)
		}
		key := m.Mode + " " + m.Network
		if seen[key] {
			return fmt.Errorf("%s[%d]: duplicate entry for network_mode %s, network_name %q", kind, i, m.Mode, m.Network)
		}
		seen[key] = true
		for _, n := range m.DNS.Nameservers {
			if _, err := netip.ParseAddr(n); err != nil {
				return fmt.Errorf("%s[%d]: nameserver %q is not an IP address", kind, i, n)
			}
		}
	}
	return nil
}

// forNetwork returns the default DNS settings for container c in the named network.
func (d defaultDNS) forNetwork(c *mesos.ContainerInfo, network string) dns {
	all, mode := d.Mesos, "CNI"
	if c.GetType() == mesos.ContainerInfo_DOCKER {
		all, mode = d.Docker, c.GetDocker().GetNetwork().String()
	}
	var out dns
	for _, m := range all {
		if m.Mode == mode && m.Network == network || mode == "BRIDGE" && m.Mode == mode {
			return m.DNS
		}
		if m.Mode == mode && m.Network == "" {
			out = m.DNS
		}
	}
	return out
}

// dnsParameters returns the DNS settings in the container's Docker parameters.
func dnsParameters(c *mesos.ContainerInfo) (d dns, err error) {
	for _, p := range c.GetDocker().GetParameters() {
		switch p.GetKey() {
		case "dns":
			if _, err := netip.ParseAddr(p.GetValue()); err != nil {
				return d, fmt.Errorf("docker parameter dns: %q is not an IP address", p.GetValue())
			}
			d.Nameservers = append(d.Nameservers, p.GetValue())
		case "dns-search":
			d.Search = append(d.Search, p.GetValue())
		case "dns-opt", "dns-option":
			d.Options = append(d.Options, p.GetValue())
		case "network-alias":
			return d, fmt.Errorf("docker parameter network-alias is not supported: %q would not be resolvable", p.GetValue())
		}
		if strings.ContainsAny(p.GetValue(), "\n\r") && strings.HasPrefix(p.GetKey(), "dns") {
			return d, fmt.Errorf("docker parameter %s: %q must not contain line breaks", p.GetKey(), p.GetValue())
		}
	}
	return d, nil
}

// hostGateway is Docker's placeholder for the address at which a container reaches its host.
const hostGateway = "host-gateway"

// containerAddress is muster's placeholder for the container's own address.
const containerAddress = "container-address"

// extraHosts returns the /etc/hosts lines for the container's add-host parameters. gateway is the host's address in the
// container's network, and is invalid if there is none. own is the container's address. If own is invalid, the lines
// for it are omitted.
func extraHosts(c *mesos.ContainerInfo, gateway, own netip.Addr) (lines []string, err error) {
	for _, p := range c.GetDocker().GetParameters() {
		if p.GetKey() != "add-host" {
			continue
		}
		name, at, _ := strings.Cut(p.GetValue(), ":")
		if strings.Contains(name, "=") { // Docker accepts both separators
			name, at, _ = strings.Cut(p.GetValue(), "=")
		}
		addr, err := netip.ParseAddr(strings.Trim(at, "[]"))
		if at == containerAddress {
			if addr, err = own, nil; !own.IsValid() {
				continue
			}
		}
		if at == hostGateway {
			if addr, err = gateway, nil; !gateway.IsValid() {
				return nil, fmt.Errorf("docker parameter add-host: %q: the host has no address in the container's network", p.GetValue())
			}
		}
		if err != nil || name == "" || strings.ContainsAny(name, " \t\n\r") {
			return nil, fmt.Errorf("docker parameter add-host: %q is not name:address", p.GetValue())
		}
		lines = append(lines, addr.String()+" "+name)
	}
	return lines, nil
}

// resolvConfPaths lists the files that name the machine's DNS servers. The second file lists the upstream servers of
// systemd-resolved, whose own address 127.0.0.53 is not reachable from containers.
var resolvConfPaths = []string{"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"}

// hostDNS returns the machine's DNS settings. It omits name servers on loopback addresses, because a container has its
// own loopback interface.
func hostDNS() (dns, error) {
	var out dns
	for i, path := range resolvConfPaths {
		body, err := os.ReadFile(path)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return dns{}, fmt.Errorf("read the host's name servers: %w", err)
		}
		read := parseResolv(string(body))
		if i == 0 {
			out = read
		}
		if len(read.Nameservers) > 0 {
			out.Nameservers = read.Nameservers
			return out, nil
		}
	}
	return out, nil
}

func parseResolv(text string) (d dns) {
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		switch fields[0] {
		case "nameserver":
			bare, _, _ := strings.Cut(fields[1], "%")
			if addr, err := netip.ParseAddr(bare); err == nil && !addr.IsLoopback() && !addr.IsUnspecified() {
				d.Nameservers = append(d.Nameservers, fields[1])
			}
		case "domain":
			d.Domain, d.Search = fields[1], nil // if both "domain" and "search" appear, the last one wins
		case "search":
			d.Search = fields[1:]
		case "options":
			d.Options = append(d.Options, fields[1:]...)
		}
	}
	return d
}
