package placement

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/offers/extension/fitness"
	"muster/offers/mesos"
)

// bridgeName is the name under which the agent knows its bridge network (isolate/network.Name).
const bridgeName = "muster"

// firstAssignedContainerPort is the first port number that is assigned automatically. A number is assigned to each port
// for which the instance has neither a container port nor a host port.
const firstAssignedContainerPort = 31000

// taskPort holds the actual port numbers of a port definition, port mapping or pod endpoint in one instance.
type taskPort struct {
	name      string
	declared  int    // the port or containerPort of the definition; 0 for any
	host      uint32 // 0 if the port is not published on the host
	listen    uint32 // port that the task listens on, in its own network
	protocols []string
	labels    map[string]string
	networks  []string // empty for all
}

// taskPorts returns the ports of an instance in the order of its definition.
func taskPorts(a *definition.App, i *Instance) []taskPort {
	var ports []taskPort
	switch {
	case a.Pod != nil:
		for _, e := range a.Pod.Endpoints() {
			ports = append(ports, taskPort{
				name: e.Name, declared: e.ContainerPort, protocols: e.Protocol, labels: e.Labels, networks: e.NetworkNames,
			})
		}
	case a.NetworkMode() == definition.HostNetwork:
		for _, p := range a.PortDefinitions {
			ports = append(ports, taskPort{
				name: p.Name, declared: p.Port, protocols: strings.Split(p.Protocol, ","), labels: p.Labels,
			})
		}
	default:
		for _, m := range a.Container.PortMappings {
			ports = append(ports, taskPort{
				name: m.Name, declared: m.ContainerPort, protocols: strings.Split(m.Protocol, ","), labels: m.Labels,
				networks: m.NetworkNames,
			})
		}
	}
	used := map[uint32]bool{0: true}
	for n := range ports {
		p := &ports[n]
		p.host, p.listen = uint32(i.Ports[n]), uint32(i.Ports[n])
		if p.declared != 0 && a.NetworkMode() != definition.HostNetwork {
			p.listen = uint32(p.declared)
		}
		used[p.listen] = true
	}
	// Assign numbers to the ports that still have none. Such ports exist only in an instance with its own network
	// namespace, so the numbers cannot conflict with other tasks.
	next := uint32(firstAssignedContainerPort)
	for n := range ports {
		for ; ports[n].listen == 0; next++ {
			if !used[next] {
				ports[n].listen = next
			}
		}
	}
	return ports
}

// published returns the port that clients connect to: the host port if there is one.
func (p taskPort) published() uint32 {
	if p.host != 0 {
		return p.host
	}
	return p.listen
}

// in reports whether the port belongs to a network. An empty name selects the instance's only network.
func (p taskPort) in(network string) bool {
	return network == "" || len(p.networks) == 0 || slices.Contains(p.networks, network)
}

// transports returns the protocols to forward. A pod's endpoint may name an application protocol such as "http",
// which counts as TCP.
func (p taskPort) transports() (out []string) {
	for _, protocol := range p.protocols {
		if protocol != "udp" {
			protocol = "tcp"
		}
		if !slices.Contains(out, protocol) {
			out = append(out, protocol)
		}
	}
	return out
}

func portMappings(ports []taskPort, network string) (out []*mesos.NetworkInfo_PortMapping) {
	for _, p := range ports {
		if p.host == 0 || !p.in(network) {
			continue
		}
		for _, protocol := range p.transports() {
			out = append(out, &mesos.NetworkInfo_PortMapping{
				HostPort: &p.host, ContainerPort: &p.listen, Protocol: &protocol,
			})
		}
	}
	return out
}

// networkInfos returns the networks of a MESOS container or a pod.
func networkInfos(a *definition.App, ports []taskPort) (out []*mesos.NetworkInfo) {
	if a.NetworkMode() == definition.HostNetwork {
		return nil
	}
	for _, n := range a.Networks {
		info := &mesos.NetworkInfo{
			Name: optional(n.Name), Labels: labels(n.Labels), PortMappings: portMappings(ports, n.Name),
		}
		// The agent would treat a network without a name and port mappings as the host network.
		if info.Name == nil && len(info.PortMappings) == 0 {
			info.Name = proto.String(bridgeName)
		}
		out = append(out, info)
	}
	return out
}

// discovery describes a task's ports to DNS and load balancers.
func discovery(a *definition.App, ports []taskPort) *mesos.DiscoveryInfo {
	d := &mesos.DiscoveryInfo{
		Visibility: mesos.DiscoveryInfo_FRAMEWORK.Enum(), Name: proto.String(taskName(a.ID)), Ports: &mesos.Ports{},
	}
	if len(a.Expose) > 0 && a.VersionInfo.LastConfigChange != "" { // the ingress recognizes canaries by it
		d.Version = proto.String(a.VersionInfo.LastConfigChange)
	}
	for _, p := range ports {
		l := map[string]string{"network-scope": "host"}
		at := slices.IndexFunc(a.Networks, func(n definition.Network) bool { return p.in(n.Name) })
		if at >= 0 && a.NetworkMode() == definition.ContainerNetwork {
			l["network-name"] = a.Networks[at].Name
		}
		maps.Copy(l, p.labels)
		if p.host == 0 { // a label must not direct clients to this port number on the node
			l["network-scope"] = "container"
		}
		for _, protocol := range p.protocols {
			d.Ports.Ports = append(d.Ports.Ports, &mesos.Port{
				Number: proto.Uint32(p.published()), Name: optional(p.name), Protocol: &protocol, Labels: labels(l),
			})
		}
	}
	return d
}

// UsesOnlyBridge reports whether the built-in bridge is a definition's only network.
func UsesOnlyBridge(a *definition.App) bool {
	return len(a.Networks) == 1 && (a.Networks[0].Mode == definition.BridgeNetwork || a.Networks[0].Name == bridgeName)
}

// NetworkFault returns why the node cannot give containers a network, or "" if it can.
func (n *Node) NetworkFault() string {
	if cause := n.attributes[fitness.NetworkAttribute]; cause != "" {
		return fitness.NoNetwork + cause
	}
	return ""
}

// UnavailableNetwork returns why the node cannot provide the networks of a definition, or "" if it can.
func (n *Node) UnavailableNetwork(a *definition.App) string {
	isBuiltIn := func(w definition.Network) bool { return w.Mode == definition.BridgeNetwork || w.Name == bridgeName }
	if slices.ContainsFunc(a.Networks, isBuiltIn) {
		return n.NetworkFault()
	}
	return ""
}
