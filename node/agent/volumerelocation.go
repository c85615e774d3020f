package agent

import (
	"context"

	"muster/node/agent/volume"
)

// RelocateVolume calls volume.Store.Relocate, unless a location is in use. A dry run ignores the users.
func (a *Agent) RelocateVolume(ctx context.Context, r volume.Relocation, dryRun bool) error {
	if _, err := a.volumes.CheckRelocation(r); err != nil || dryRun {
		return err
	}
	return a.WhileUnused(ctx, func() error { return a.volumes.Relocate(r) }, r.From, r.To)
}
