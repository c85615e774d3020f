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

// maxNetworks limits the networks of a list, including exceptions. The packet filter compares them one by one.
const maxNetworks = 200

// internet excludes the private, shared, link-local, benchmarking, multicast and reserved ranges (RFC 6890), and
// Azure's host address. It therefore contains no cloud metadata service.
var internet = IPBlock{CIDR: "0.0.0.0/0", Except: []string{
	"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "168.63.129.16/32", "169.254.0.0/16", "172.16.0.0/12",
	"192.0.0.0/24", "192.168.0.0/16", "198.18.0.0/15", "224.0.0.0/3",
}}

// Parse converts destinations of the form "NETWORK[:PORT[-PORT][/PROTOCOL]] [except NETWORK...]". With an error, it
// returns a list that allows nothing.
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
	network, ports, hasPorts := strings.Cut(words[0], ":")
	block, err := parseBlock(network, words[min(2, len(words)):])
	if err != nil {
		return rule, err
	}
	if rule.Ranges, err = block.Ranges(); err != nil || !hasPorts {
		return rule, err
	}
	portRange, err := parsePorts(ports)
	rule.Ports = []PortRange{portRange}
	return rule, err
}

func parseBlock(network string, exceptions []string) (block IPBlock, _ error) {
	switch network {
	case All, None:
		return block, fmt.Errorf("%s cannot have ports or be combined with destinations", network)
	case "internet":
		network, block.Except = internet.CIDR, slices.Clone(internet.Except)
	}
	outer, err := parseNetwork(network)
	if err != nil {
		return block, err
	}
	block.CIDR = outer.String()
	for _, text := range exceptions {
		inner, err := parseNetwork(text)
		if err != nil {
			return block, err
		}
		if inner.Bits() <= outer.Bits() || !outer.Overlaps(inner) {
			return block, fmt.Errorf("the exception %s is not a part of %s", inner, outer)
		}
		block.Except = append(block.Except, inner.String())
	}
	return block, nil
}

func parseNetwork(text string) (netip.Prefix, error) {
	if !strings.Contains(text, "/") {
		text += "/32"
	}
	switch p, err := netip.ParsePrefix(text); {
	case err != nil || !p.Addr().Is4():
		return p, errors.New("expected an IPv4 address, a network such as 10.1.0.0/16, or internet; " +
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
