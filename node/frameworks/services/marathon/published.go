package marathon

import (
	"cmp"
	"net/netip"
	"slices"

	"muster/node/frameworks/definition"
)

// MaxExampleNodes limits the nodes that Addresses lists for one port.
const MaxExampleNodes = 3

// PublishedAddress describes where clients reach a published port.
type PublishedAddress struct {
	At         []string `json:"at"` // such as node1:8080/tcp; without a host if no instance runs
	TargetPort int      `json:"targetPort"`
	Nodes      string   `json:"nodes"` // a phrase for the nodes that open the port
}

// publishedAddresses names the nodes with instances, because they open the port with every setting.
func publishedAddresses(a *definition.App, tasks []Task) (all []PublishedAddress) {
	var hosts []string
	for _, t := range tasks {
		if t.State == "TASK_RUNNING" && !t.Unresponsive && len(hosts) < MaxExampleNodes && !slices.Contains(hosts, t.Host) {
			hosts = append(hosts, t.Host)
		}
	}

	for _, p := range a.Publish {
		out := PublishedAddress{At: []string{p.String()}, TargetPort: cmp.Or(p.TargetPort, p.Port), Nodes: describeNodes(a, p)}

		ip, err := netip.ParseAddr(p.Address)
		onAllAddresses := err != nil || ip.IsUnspecified()
		if onAllAddresses && hosts != nil {
			out.At = nil
			for _, host := range hosts {
				p.Address = host
				out.At = append(out.At, p.String())
			}
		} else if !onAllAddresses && !ip.IsLoopback() {
			out.Nodes = "the node with that address"
			if p.Nodes != definition.AllNodes {
				out.Nodes += ", if that is one of " + describeNodes(a, p)
			}
		}
		all = append(all, out)
	}
	return all
}

func describeNodes(a *definition.App, p definition.Published) string {
	switch {
	case p.Nodes == definition.AllNodes:
		return "every node"
	case p.Nodes == definition.InstanceNodes:
		return "the nodes with an instance"
	case p.Nodes == definition.PoolNodes || len(a.Constraints) == 0:
		return "the nodes of the service's pools"
	}
	return "the nodes where the service may run"
}
