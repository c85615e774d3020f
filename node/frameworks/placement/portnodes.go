package placement

import (
	"crypto/sha256"
	"fmt"

	"muster/node/frameworks/definition"
	"muster/offers/extension/pool"
	"muster/offers/tenant"
)

// Selector selects nodes as a definition with the same fields does for its first instance.
type Selector struct {
	Pools       []string
	Constraints []definition.Constraint
}

// PortSelector returns the nodes that open a published port even without an instance. It returns false for a port that
// opens on all nodes, or only on those with an instance.
func PortSelector(a *definition.App, p definition.Published) (Selector, bool) {
	switch p.Nodes {
	case definition.AllNodes, definition.InstanceNodes:
		return Selector{}, false
	case definition.PoolNodes:
		return Selector{Pools: a.Pools}, true
	}
	return Selector{Pools: a.Pools, Constraints: a.Constraints}, true
}

// Key returns a short name that is the same for equal selectors.
func (s Selector) Key() string {
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%s %q", pool.Selector(s.Pools), s.Constraints)))
}

// Matcher returns a function that reports whether a node is selected. It is not safe for concurrent use.
func (s Selector) Matcher() func(*Node) bool {
	return Matcher(&definition.App{Pools: s.Pools, Constraints: s.Constraints})
}

// CheckPortNodes returns an error if a user who is limited to a group would open a port outside the group's pools. The
// user may keep or roll back to an entry of a stored version, which an admin or a migration has written.
func (p Policy) CheckPortNodes(group string, versions []*definition.App, next *definition.App) error {
	if group == "" {
		return nil
	}
	kept := map[definition.Published]bool{}
	for _, a := range versions {
		for _, port := range a.Publish {
			kept[port] = true
		}
	}

	r := &tenant.Review{Rules: p.Directory().Rules(group, next.ID)}
	hasAllPools := r.Pools.Covers(pool.Selector{pool.All})
	for _, port := range next.Publish {
		r.DenyIf(port.Nodes == definition.AllNodes && !hasAllPools && !kept[port],
			`publish.nodes: "all", because the group may use only the pools %s (use %q)`, r.Pools, definition.PoolNodes)
	}
	return r.Err()
}
