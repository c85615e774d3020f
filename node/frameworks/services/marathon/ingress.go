package marathon

import (
	"fmt"
	"maps"
	"slices"

	"muster/node/frameworks/services"
)

func (a *API) lacksIngress() bool { return a.info.LacksIngress != nil && a.info.LacksIngress() }

// unservedAddresses returns a warning for each exposed service in a change, if the cluster has no ingress node.
func (a *API) unservedAddresses(c services.Change) (texts []string) {
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if app := c[id]; app != nil && len(app.Expose) > 0 && a.lacksIngress() {
			texts = append(texts, fmt.Sprintf("no node is an ingress node, so %s cannot be reached at %s: see `muster status`",
				id, app.Expose[0].Address()))
		}
	}
	return texts
}
