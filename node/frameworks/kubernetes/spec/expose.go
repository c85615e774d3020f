package spec

import (
	"fmt"
	"slices"
)

// The values of Cluster.Expose.
const (
	LoadBalancers = "load-balancers"
	NodePorts     = "node-ports"
	Ingresses     = "ingresses"
	ExposeAll     = "all"
	ExposeNone    = "none"
)

// Exposes reports whether LoadBalancers, NodePorts or Ingresses are reachable from outside the cluster.
func (c Cluster) Exposes(kind string) bool {
	return slices.Contains(c.Expose, kind) || slices.Contains(c.Expose, ExposeAll)
}

func validateExpose(kinds []string) error {
	for _, kind := range kinds {
		alone := len(kinds) == 1 && (kind == ExposeAll || kind == ExposeNone)
		if !alone && kind != LoadBalancers && kind != NodePorts && kind != Ingresses {
			return fmt.Errorf("expose: got %.80q, expected only %s, only %s, or any of %s, %s and %s",
				kind, ExposeAll, ExposeNone, LoadBalancers, NodePorts, Ingresses)
		}
	}
	return nil
}
