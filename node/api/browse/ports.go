package browse

import (
	"net"
	"slices"
	"strconv"

	"muster/offers/mesos"
)

// taskPort is a port of a task, or a range of unnamed ports, with the address at which it is open.
type taskPort struct {
	Name    string `json:"name,omitempty"`
	Address string `json:"address"` // HOST:PORT, or HOST:FIRST-LAST
	UDP     bool   `json:"udp,omitempty"`
	OnNode  bool   `json:"on_node,omitempty"` // if false, only clients in the task's network can connect
}

// hostOf returns the address of an agent's machine, or else its name.
func (c *cluster) hostOf(agent string) string {
	for _, m := range c.members {
		if m.AgentID == agent && m.Address != "" {
			return m.Address
		}
	}
	return c.agentNamed[agent]
}

// portsOf returns the ports of a task that runs on host. A task's DiscoveryInfo has the host port of a mapping, which
// is closed at the container's address.
func portsOf(t *mesos.Task, host string) []taskPort {
	var held []*mesos.Value_Range
	for _, r := range t.GetResources() {
		if r.GetName() == "ports" {
			held = append(held, r.GetRanges().GetRange()...)
		}
	}
	network := networkOf(t)
	mappings := network.GetPortMappings()
	ownNetwork := network.GetName() != "" || len(mappings) > 0

	describe := func(number uint64, text string) taskPort {
		isMapped := func(m *mesos.NetworkInfo_PortMapping) bool { return uint64(m.GetHostPort()) == number }
		if !ownNetwork || slices.ContainsFunc(mappings, isMapped) {
			return taskPort{Address: net.JoinHostPort(host, text), OnNode: true}
		}
		var ip string
		if all := network.GetIpAddresses(); len(all) > 0 {
			ip = all[0].GetIpAddress()
		}
		return taskPort{Address: net.JoinHostPort(ip, text)}
	}

	var ports []taskPort
	for _, p := range t.GetDiscovery().GetPorts().GetPorts() {
		port := describe(uint64(p.GetNumber()), strconv.Itoa(int(p.GetNumber())))
		port.Name = p.GetName()
		port.UDP = p.GetProtocol() == "udp"
		ports = append(ports, port)
	}
	if len(ports) > 0 {
		return ports
	}
	for _, r := range held {
		text := strconv.FormatUint(r.GetBegin(), 10)
		if r.GetEnd() > r.GetBegin() {
			text += "-" + strconv.FormatUint(r.GetEnd(), 10)
		}
		ports = append(ports, describe(r.GetBegin(), text))
	}
	return ports
}

// networkOf returns the first address that a task has reported, with the port mappings of all its networks.
func networkOf(t *mesos.Task) *mesos.NetworkInfo {
	for _, s := range slices.Backward(t.GetStatuses()) {
		all := s.GetContainerStatus().GetNetworkInfos()
		if len(all) == 0 {
			continue
		}
		merged := &mesos.NetworkInfo{Name: all[0].Name, IpAddresses: all[0].GetIpAddresses()}
		for _, n := range all {
			merged.PortMappings = append(merged.PortMappings, n.GetPortMappings()...)
		}
		return merged
	}
	return nil
}
