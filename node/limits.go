package node

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"muster/node/frameworks/kubernetes/clusters"
	"muster/node/frameworks/variables"
	"muster/node/limits"
	"muster/node/migrate"
	"muster/node/monitoring/webhook"
	"muster/node/problems"
	"muster/node/users/sso"
	"muster/node/volumes/csi"
	"muster/offers/acl"
	"muster/offers/core/cluster"
	"muster/offers/registry"
)

func (n *Node) diskSize() (int64, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(n.cfg.Dir, &fs); err != nil {
		return 0, fmt.Errorf("measure the disk of %s: %w", n.cfg.Dir, err)
	}
	return int64(fs.Blocks) * int64(fs.Bsize), nil
}

func (n *Node) variableQuota() variables.Quota {
	owners := variables.NewOwners(n.terms, n.acls, migrate.VariablesStayWithUsers)
	return variables.Quota{Limits: n.limits, Owners: owners}
}

// measureLimits returns the usage of every limit that rejects requests.
func (n *Node) measureLimits(ctx context.Context) (map[*limits.Limit]limits.Usage, error) {
	measured := map[*limits.Limit]limits.Usage{
		limits.Variables: n.variableQuota().Usage(), limits.Frameworks: {},
	}
	err := errors.Join(n.services.MeasureLimits(ctx, measured), n.secrets.MeasureLimits(measured),
		n.users.Store().MeasureLimits(measured), n.silences.MeasureLimits(measured))
	n.images.Catalog.MeasureLimits(measured)
	n.services.Groups.MeasureLimits(measured)
	n.terms.Read(func(s *registry.State) {
		frameworkBytes := 0
		for _, f := range s.Frameworks() {
			frameworkBytes += cluster.EstimateSize(f.GetInfo())
			if group := acl.GroupOf(f.GetInfo()); group != "" {
				measured[limits.Frameworks][group+"/"]++
			}
		}
		for l, count := range map[*limits.Limit]int{
			limits.JoinTokens: len(s.Tokens()),
			limits.Webhooks:   len(s.Entries(webhook.Store)), limits.CSIVolumes: len(s.Entries(csi.StoreName)),
			limits.SSOProviders: len(s.Entries(sso.Store)), limits.FrameworkData: frameworkBytes,
		} {
			measured[l] = limits.Usage{"": int64(count)}
		}
		sizes := s.StoreBytes()
		sizes[""] = int64(frameworkBytes)
		for _, size := range s.VariableBytes() {
			sizes[""] += size
		}
		measured[limits.ReplicatedState] = sizes
	})
	return measured, err
}

func (n *Node) observeLimits(ctx context.Context, s *problems.Snapshot) error {
	measured, err := n.measureLimits(ctx)
	if err != nil {
		return err
	}
	warnings, err := n.limits.Warnings(measured)
	if err != nil {
		return err
	}
	s.Limits = nil
	for _, w := range warnings {
		s.Limits = append(s.Limits, problems.Limit(w))
	}
	return nil
}

// usedImages returns the images of all tasks, and of the recent versions of services and jobs.
func (n *Node) usedImages(ctx context.Context) ([]string, error) {
	v, err := n.views.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	running, err := n.images.RunningImages(ctx, v)
	if err != nil {
		return nil, err
	}
	kept, err := n.services.KeptImages(ctx)
	return append(running, kept...), err
}

func (n *Node) hasKubernetes() (found bool) {
	n.terms.Read(func(s *registry.State) { found = len(s.Entries(clusters.Store)) > 0 })
	return found
}
