package executor

import (
	"errors"
	"fmt"
	"net"
)

// podMTU is the MTU of the cluster network.
const podMTU = 1280

// findNodeAddress returns the container's address in the cluster network. Call it before any pod has started.
func findNodeAddress() (string, error) {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return "", fmt.Errorf("find the node's address: %w", err)
	}
	for _, address := range addresses {
		if a, ok := address.(*net.IPNet); ok && a.IP.To4() != nil && a.IP.IsGlobalUnicast() {
			return a.IP.String(), nil
		}
	}
	return "", errors.New("the node's container has no IPv4 address")
}

// cniConfig connects each pod with a routed veth pair. Unlike a bridge, this needs neither br_netfilter nor hairpin
// mode for Services to work.
func (c componentConfig) cniConfig() object {
	plugins := []object{
		{"type": "ptp", "mtu": podMTU, "ipam": object{
			"type":    "host-local",
			"dataDir": ipamDir,
			"ranges":  [][]object{{{"subnet": c.subnet}}},
			"routes":  []object{{"dst": "0.0.0.0/0"}},
		}},
		{"type": "portmap", "capabilities": object{"portMappings": true}},
		{"type": policyPlugin},
	}
	return object{"cniVersion": "0.4.0", "name": "muster", "plugins": plugins}
}
