package builtin

import (
	"context"
	"maps"
	"slices"
	"strings"

	"muster/offers/tenant"
)

// WorkloadsExceedingImageOwners returns the services and jobs that give a group's pushed image more access than the
// group has.
func (b *Schedulers) WorkloadsExceedingImageOwners(ctx context.Context) (ids []string, _ error) {
	all, err := b.Definitions(ctx)
	policy := b.policy()
	policy.PrivateGroupImages = func() bool { return true }
	for _, id := range slices.Sorted(maps.Keys(all)) {
		path := id
		if !strings.HasPrefix(id, "/") {
			path = tenant.PathOfJob(id)
		}
		if _, rejected := policy.CheckImageOwners(path, nil, all[id]); rejected != nil {
			ids = append(ids, id)
		}
	}
	return ids, err
}
