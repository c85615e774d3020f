package node

import (
	"muster/node/dns"
	"muster/node/frameworks/services/marathon"
	"muster/node/network/diagnose"
	"muster/node/network/netmap"
	"muster/node/peers"
)

// unresponsiveAgents returns the IDs of the agents on nodes that do not respond.
func (n *Node) unresponsiveAgents() map[string]bool {
	out := map[string]bool{}
	for _, d := range n.mesh.Directory().Nodes() {
		if agent := d.Labels[peers.AgentLabel]; !d.Alive && agent != "" {
			out[agent] = true
		}
	}
	return out
}

// serviceAddresses returns a service's names, and its virtual IP if the cluster network is in use.
func (n *Node) serviceAddresses(id string) marathon.Addresses {
	out := marathon.Addresses{Mesos: dns.ServiceName(id)}
	m, _ := n.network.Local.Map()
	if found := diagnose.ListServices(m, netmap.ServiceName(id)).Services; len(found) > 0 && len(m.Nodes) > 0 {
		out.Name, out.VIP, out.Ports = found[0].Name, found[0].VIP.String(), found[0].Ports
	}
	return out
}
