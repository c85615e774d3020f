package node

import (
	"context"
	"slices"

	"muster/node/feature"
	"muster/node/limits"
	"muster/node/versions"
	"muster/offers/registry"
	"muster/offers/registry/gate"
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

// quorumFormat returns the newest format that the cluster may store now.
func (n *Node) quorumFormat() gate.Format { return registry.FormatOfKind(n.quorum.AcceptedKind()) }

// clusterFormat returns the format of the oldest release that the cluster can be rolled back to.
func (n *Node) clusterFormat() (format gate.Format) {
	n.quorum.Read(func(s *registry.State) { format = n.version.Format(s.NewestAppliedKind()) })
	return format
}

// affectedByDefault names the existing objects that would need attention if the cluster adopted a default.
func (n *Node) affectedByDefault(ctx context.Context, d *versions.Default) ([]string, error) {
	switch d {
	case versions.ApprovedHostNames:
		return n.admin.MembersWithUnapprovedNames(), nil
	case versions.PrivateGroupImages:
		return n.services.WorkloadsExceedingImageOwners(ctx)
	case versions.SharedLimits:
		return n.sharesNearNewLimits(ctx)
	case versions.GroupVariables:
		return n.variableQuota().Owners.Unassigned(), nil
	}
	return nil, nil
}

// prepareDefault adds the records that a default needs to the batch in which the cluster adopts it.
func (n *Node) prepareDefault(b *feature.Batch, d *versions.Default) {
	if d == versions.GroupVariables {
		n.variableQuota().Owners.RecordUsers(b)
	}
}

func (n *Node) sharesNearNewLimits(ctx context.Context) (names []string, _ error) {
	measured, err := n.measureLimits(ctx)
	if err != nil {
		return nil, err
	}
	before, err := n.limits.Warnings(measured)
	if err != nil {
		return nil, err
	}
	adopted := n.limits
	adopted.Version = versions.Cluster{Created: versions.Current().Edition}
	after, err := adopted.Warnings(measured)
	for _, w := range slices.DeleteFunc(after, func(w limits.Warning) bool { return slices.Contains(before, w) }) {
		names = append(names, "the "+w.Name)
	}
	return names, err
}
