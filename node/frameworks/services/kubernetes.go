package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"muster/node/netmap/exposed"
)

// checkKubernetesConflicts rejects a change that would take a port or host from a Kubernetes cluster.
func (s *Scheduler) checkKubernetesConflicts(c Change) error {
	if s.policy.KubernetesClaims == nil {
		return nil
	}
	var claims exposed.Claims
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if c[id] == nil || len(c[id].Publish)+len(c[id].Expose) == 0 {
			continue
		}
		if claims == nil {
			claims = s.policy.KubernetesClaims()
		}
		held := exposed.Claims{}
		if old := s.App(id); old != nil {
			held.Add(id, publishedPorts(old), routes(old))
		}
		for i, p := range publishedPorts(c[id]) {
			if owner := claims.PortOwner(p); owner != "" && held.PortOwner(p) == "" {
				return invalid(fmt.Sprintf("/publish(%d)", i), "%s cannot publish port %d, because %s uses it", id, p.Port, owner)
			}
		}
		for i, r := range routes(c[id]) {
			if owner := claims.RouteOwner(r); owner != "" && !held.HasRoute(r) {
				return invalid(fmt.Sprintf("/expose(%d)", i), "%s cannot use %s, because %s uses it",
					id, cmp.Or(r.Host, fmt.Sprint("port ", r.Listen)), owner)
			}
		}
	}
	return nil
}
