package doctor

import (
	"strings"

	"muster/node/peers"
)

// zoneWithMajority describes the zone that has a majority of the voters. It finds none if all nodes are in one zone,
// because no node would outlive that zone.
func zoneWithMajority(view peers.NodesView) (zone string, found bool) {
	zones, votersIn, voters := map[string]bool{}, map[string]int{}, 0
	for _, n := range view.Nodes {
		zones[n.Zone] = true
		if n.Role == "leader" || n.Role == "voter" {
			votersIn[n.Zone]++
			voters++
		}
	}
	for zone, n := range votersIn {
		switch {
		case len(zones) == 1 || 2*n <= voters:
		case zone == "":
			return "the nodes without a zone", true
		default:
			return "zone " + strings.Trim(zone, "/"), true
		}
	}
	return "", false
}
