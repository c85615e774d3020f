package network

import (
	"context"

	"muster/node/network/rules"
)

// followLinkLocalRule applies changes of deployers and group settings to the running containers, until ctx is done.
func (f *Feature) followLinkLocalRule(ctx context.Context) {
	for ctx.Err() == nil && f.cfg.Machine.FilterLinkLocal != nil {
		_, mapChanged := f.Local.Map()
		for _, t := range f.localTasks() {
			if err := f.applyLinkLocalRule(t); err != nil {
				f.cfg.Log.Warn("failed to update the filter for link-local addresses", "task_id", t.Backend, "err", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-mapChanged:
		case <-f.cfg.Users.Changed():
		}
	}
}

func (f *Feature) applyLinkLocalRule(t rules.LocalTask) error {
	if f.cfg.Machine.FilterLinkLocal == nil {
		return nil
	}
	policy := f.Egress(t.Path)
	if policy == nil { // a team's container gains no access when its last deployer is removed
		return nil
	}
	if !policy.FilterLinkLocal && f.cfg.Users.Stale() { // stale users may lack the deployer
		return nil
	}
	return f.cfg.Machine.FilterLinkLocal(t.Container, policy.FilterLinkLocal)
}
