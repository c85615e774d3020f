package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/netmap/exposed"
)

// checkKubernetesConflicts rejects a change that would take a port or host from a Kubernetes cluster.
func (s *Scheduler) checkKubernetesConflicts(c Change) error {
	if s.policy.KubernetesClaims == nil {
		return nil
	}
	var claims exposed.Claims
	for _, id := range slices.Sorted(maps.Keys(c)) {
		if c[id] == nil || len(c[id].Publish)+len(c[id].Expose)+len(placement.FixedHostPorts(c[id])) == 0 {
			continue
		}
		if claims == nil {
			claims = s.policy.KubernetesClaims()
		}
		if err := checkNodePorts(claims, s.App(id), c[id]); err != nil {
			return err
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

// checkNodePorts rejects a new fixed host port on which a task would receive a node port's traffic. old may be nil.
func checkNodePorts(claims exposed.Claims, old, next *app.App) error {
	for _, port := range placement.FixedHostPorts(next) {
		owner := claims.NodePortOwner(uint16(port))
		if owner != "" && (old == nil || !slices.Contains(placement.FixedHostPorts(old), port)) {
			return invalid("/", "%s cannot have the host port %d, because %s uses it: choose another port", next.ID, port, owner)
		}
	}
	return nil
}
