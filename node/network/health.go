package network

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"muster/node/config"
	"muster/node/network/diagnose"
)

// LocalFaults returns the failures of this node's ingress and cluster network, for trial.Health. It omits everything
// that depends on other nodes or on services, such as paths, certificates and the ports of services.
func (f *Feature) LocalFaults(onTrial bool) map[string]string {
	return localFaults(f.Status(diagnose.NoPeers, firewallMetricAge), f.cfg.Node, onTrial)
}

func localFaults(s *diagnose.Status, cfg config.Config, onTrial bool) map[string]string {
	faults := map[string]string{}
	// A change may turn the network off. Before a change, "off" counts, so that "auto" may leave the network off.
	if !s.Enabled && (!onTrial || cfg.NetworkMode != config.NetworkOff) {
		faults["network"] = "it cannot join the cluster network: " + s.Off
	}
	if s.Joined() && (!s.Tunnel.Running || s.Tunnel.Starting || s.Tunnel.Error != "") {
		faults["network-tunnel"] = "its tunnel does not work: " + cmp.Or(s.Tunnel.Error, "muster-net has not started")
	}
	if s.Joined() && s.Rules.Error != "" {
		faults["network-rules"] = "it cannot configure routes and packet filters: " + s.Rules.Error
	}
	if s.Ingress == nil {
		return faults
	}
	// The previous proxy runs until a new one has started.
	if p := s.Ingress.Process; !p.Running || p.Starting || p.Error != "" {
		faults["ingress"] = "its ingress does not work: " + cmp.Or(p.Error, "the proxy has not started")
	}
	for name, port := range map[string]int{"ingress-http": cfg.IngressHTTPPort, "ingress-https": cfg.IngressHTTPSPort} {
		if !slices.Contains(s.Ingress.Ports, uint16(port)) {
			faults[name] = fmt.Sprintf("its ingress cannot listen on port %d: %s", port, strings.Join(s.Ingress.Problems, "; "))
		}
	}
	return faults
}
