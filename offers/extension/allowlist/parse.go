package allowlist

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// All and None are lists of their own, and cannot be combined with destinations.
const All, None = "all", "none"

const internet = "internet"

// maxNetworks limits the networks of a list, including exceptions. The packet filter compares them one by one.
const maxNetworks = 200

// notInternet lists the private, shared, link-local, benchmarking, multicast, reserved and transition ranges (RFC 6890),
// and Azure's host address. The internet therefore contains no cloud metadata service.
var notInternet = []string{
	"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "168.63.129.16/32", "169.254.0.0/16", "172.16.0.0/12",
	"192.0.0.0/24", "192.168.0.0/16", "198.18.0.0/15", "224.0.0.0/3", "2001::/23", "2002::/16",
}

// Parse converts destinations of the form "NETWORK[:PORT[-PORT][/PROTOCOL]] [except NETWORK...]". An IPv6 network
// needs brackets if it has ports. With an error, it returns a list that allows nothing.
func Parse(destinations []string) (list List, _ error) {
	if slices.Equal(destinations, []string{None}) {
		return nil, nil
	}
	if count := countNetworks(destinations); count > maxNetworks {
		return nil, fmt.Errorf("got %d networks, expected at most %d", count, maxNetworks)
	}
	for _, text := range destinations {
		rule, err := parseRule(text)
		if err != nil {
			return nil, fmt.Errorf("%.100q: %w", text, err)
		}
		list = append(list, rule)
	}
	return list, nil
}

func countNetworks(destinations []string) (count int) {
	for _, text := range destinations {
		count += max(1, len(strings.Fields(text))-1)
	}
	return count
}

func parseRule(text string) (rule Rule, err error) {
	words := strings.Fields(text)
	if len(words) != 1 && (len(words) < 3 || words[1] != "except") {
		return rule, errors.New("expected one destination, such as 10.1.2.3:5432 or 10.0.0.0/8 except 10.1.0.0/16")
	}
	network, ports, hasPorts := cutPorts(words[0])
	ranges, err := parseRanges(network, words[min(2, len(words)):])
	if err != nil {
		return rule, err
	}
	for _, r := range ranges {
		if r.First.Is4() {
			rule.Ranges = append(rule.Ranges, r)
		} else {
			rule.ipv6 = append(rule.ipv6, r)
		}
	}
	if rule.internet = network == internet; !hasPorts {
		return rule, nil
	}
	portRange, err := parsePorts(ports)
	rule.Ports = []PortRange{portRange}
	return rule, err
}

func cutPorts(destination string) (network, ports string, found bool) {
	network, ports, found = strings.Cut(destination, "]:")
	if inner, bracketed := strings.CutPrefix(network, "["); found && bracketed && isIPv6(inner) {
		return inner, ports, true
	}
	if isIPv6(destination) {
		return destination, "", false
	}
	return strings.Cut(destination, ":")
}

func parseRanges(network string, exceptions []string) (ranges []AddressRange, _ error) {
	var outer, excluded []netip.Prefix
	switch network {
	case All, None:
		return nil, fmt.Errorf("%s cannot have ports or be combined with destinations", network)
	case internet:
		outer = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("2000::/3")}
		for _, text := range notInternet {
			excluded = append(excluded, netip.MustParsePrefix(text))
		}
	default:
		p, err := parseNetwork(network)
		if err != nil {
			return nil, err
		}
		outer = []netip.Prefix{p}
	}
	for _, text := range exceptions {
		inner, err := parseNetwork(text)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(outer, func(p netip.Prefix) bool { return inner.Bits() > p.Bits() && p.Overlaps(inner) }) {
			return nil, fmt.Errorf("the exception %s is not a part of %s", inner, network)
		}
		excluded = append(excluded, inner)
	}
	for _, p := range outer {
		ranges = append(ranges, rangeOf(p))
	}
	return subtract(ranges, excluded...), nil
}

func parseNetwork(text string) (netip.Prefix, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		text = fmt.Sprint(text, "/", ip.BitLen())
	}
	switch p, err := parseCIDR(text); {
	case err != nil:
		return p, errors.New("expected an IPv4 or IPv6 address, a network such as 10.1.0.0/16, or internet; " +
			"host names are not supported")
	case p != p.Masked():
		return p, fmt.Errorf("write %s for the address, or %s for its network", p.Addr(), p.Masked())
	default:
		return p, nil
	}
}

func parsePorts(text string) (PortRange, error) {
	numbers, protocol, found := strings.Cut(strings.ToUpper(text), "/")
	if !found {
		protocol = "TCP"
	}
	firstText, lastText, found := strings.Cut(numbers, "-")
	if !found {
		lastText = firstText
	}
	first, firstErr := strconv.ParseUint(firstText, 10, 16)
	last, lastErr := strconv.ParseUint(lastText, 10, 16)
	if firstErr != nil || lastErr != nil || first == 0 || first > last ||
		!slices.Contains([]string{"TCP", "UDP", "SCTP"}, protocol) {
		return PortRange{}, errors.New("expected ports from 1 to 65535, such as :443, :8000-8100 or :123/udp")
	}
	return PortRange{Protocol: protocol, First: uint16(first), Last: uint16(last)}, nil
}

func isIPv6(destination string) bool { return strings.Count(destination, ":") > 1 }
