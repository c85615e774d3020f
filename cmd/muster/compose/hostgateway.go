package compose

import (
	"fmt"

	"muster/cmd/muster/output"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

// warnOfAmbiguousHostGateway warns of the units that call a server on "the host", but can run on several nodes. Only
// the user knows which machine has that server.
func (u *update) warnOfAmbiguousHostGateway() {
	for _, unit := range u.units {
		if !unit.CallsHostServer {
			continue
		}

		matches := placement.Matcher(&definition.App{Constraints: unit.Constraints, Pools: unit.Pools})
		var hosts []string
		for _, t := range u.targets {
			if matches(t.properties) {
				hosts = append(hosts, t.properties.Host)
			}
		}
		if len(hosts) > 1 {
			u.warnOnce(fmt.Sprintf("services.%s.extra_hosts: host-gateway is the container's own node, one of %s: to "+
				"reach a server on one machine, add `node.hostname == NODE` to deploy.placement.constraints",
				unit.Name, output.JoinTruncated(hosts, ", ")))
		}
	}
}
