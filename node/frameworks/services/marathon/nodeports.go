package marathon

import (
	"slices"

	"muster/node/frameworks/definition"
)

// NodePorts describes what a service's instances open on their nodes' own addresses, apart from published ports. It
// returns "" if they open nothing there.
func NodePorts(a *definition.App) string {
	var text string
	switch {
	case a.NetworkMode() == definition.HostNetwork:
		text = "every port that an instance listens on"
	case mapsHostPort(a):
		text = "the host ports of each instance"
	default:
		return ""
	}
	return text + ", also from outside the cluster, unless a firewall, allowFrom or group isolation prevents that"
}

func mapsHostPort(a *definition.App) bool {
	if a.Pod != nil {
		return slices.ContainsFunc(a.Pod.Endpoints(), func(e definition.Endpoint) bool { return e.HostPort != nil })
	}
	return a.Container != nil &&
		slices.ContainsFunc(a.Container.PortMappings, func(m definition.PortMapping) bool { return m.HostPort != nil })
}
