package placement

import (
	"cmp"

	"muster/node/frameworks/app"
	"muster/offers/pool"
)

// Pool returns the name of the node's pool.
func (n *Node) Pool() string { return cmp.Or(n.attributes[pool.Attribute], pool.Default) }

// MayVote reports whether the node's certificate allows it to vote.
func (n *Node) MayVote() bool { return n.attributes[pool.RoleAttribute] == "" }

// Confined reports whether the node is a worker of a secured cluster.
func (n *Node) Confined() bool { return n.attributes[pool.ConfinedAttribute] != "" }

// Temporary reports whether the node is removed after it disappears.
func (n *Node) Temporary() bool { return n.attributes[pool.TemporaryAttribute] != "" }

// PoolMismatch returns why a definition may not use the node's pool or a temporary node, or "" if it may.
func (n *Node) PoolMismatch(a *app.App) string {
	if selected := pool.Selector(a.Pools); !selected.Includes(n.Pool()) {
		return "it is in the pool " + n.Pool() + ", but pools selects " + selected.String()
	}
	if n.Temporary() && storesDataOnNode(a) {
		return "it is a temporary node, which gets no volumes"
	}
	return ""
}

func storesDataOnNode(a *app.App) bool { return a.IsResident() || len(groupMounts(a)) > 0 }
