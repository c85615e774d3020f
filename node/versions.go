package node

import (
	"muster/node/versions"
	"muster/offers/registry"
	"muster/p2p/identity"
)

// loadVersion may be called before the quorum exists, but its result must not be read until then.
func (n *Node) loadVersion() (versions.Cluster, error) {
	created, err := identity.LoadEdition(n.cfg.IdentityDir())
	read := func(f func(*registry.State)) { n.quorum.Read(f) }
	return versions.Cluster{Created: versions.Edition(created), Read: read}, err
}

// hasDefault returns a function that reports whether the cluster has a default by the time of the call.
func (n *Node) hasDefault(d *versions.Default) func() bool {
	return func() bool { return n.version.Has(d) }
}
