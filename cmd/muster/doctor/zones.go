package doctor

import (
	"strings"

	"muster/node/peers"
)

// zoneWithMajority describes the zone that contains a majority of the voters, if there is such a zone. A cluster with
// only one zone is not reported, because no node would survive the loss of that zone anyway.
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
