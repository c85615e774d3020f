package network

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"muster/node/config"
	"muster/node/network/diagnose"
	"muster/node/network/ingress"
)

func TestLocalFaultsCoverOnlyThisNode(t *testing.T) {
	var cfg config.Config
	cfg.IngressHTTPPort, cfg.IngressHTTPSPort = 80, 443
	var s diagnose.Status
	for i, c := range []struct {
		want string
		edit func()
	}{
		{"", func() { s.Map.Error, s.Ingress.Problems = "no leader", []string{"no certificate"} }},
		{"", func() { s.Address, s.Tunnel.Running = netip.Addr{}, false }},
		{"network", func() { s = diagnose.Status{} }},
		{"network-tunnel", func() { s.Tunnel.Running = false }},
		{"network-tunnel", func() { s.Tunnel.Error = "failed to start" }},
		{"network-tunnel", func() { s.Tunnel.Starting = true }},
		{"ingress", func() { s.Ingress.Process.Starting = true }},
		{"network-rules", func() { s.Rules.Error = "no NAT" }},
		{"ingress", func() { s.Ingress.Process.Error = "failed to start" }},
		{"ingress-https", func() { s.Ingress.Ports = []uint16{80} }},
		{"", func() { s, cfg.NetworkMode = diagnose.Status{}, config.NetworkOff }},
	} {
		s = diagnose.Status{Enabled: true, Ingress: &ingress.Status{Ports: []uint16{80, 443}}}
		s.Address, s.Tunnel.Running, s.Ingress.Process.Running = netip.MustParseAddr("10.0.0.1"), true, true
		c.edit()
		if got := strings.Join(slices.Sorted(maps.Keys(localFaults(&s, cfg, true))), " "); got != c.want {
			t.Errorf("case %d: faults = %q, want %q", i, got, c.want)
		}
	}
	if localFaults(&s, cfg, false)["network"] == "" {
		t.Error("a network that was off before a change must be allowed to stay off")
	}
}
