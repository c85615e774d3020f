package builtin

import (
	"context"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
	"muster/node/secrets/catalog"
)

// SecretUses implements secrets.Consumers.
func (b *Schedulers) SecretUses(ctx context.Context, item *catalog.Item, isChange bool) ([]catalog.Use, error) {
	var change *catalog.Item
	if isChange {
		change = item
	}
	var ofServices, ofJobs []catalog.Use
	err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		ofServices = s.SecretUses(item, change)
		return nil
	})
	if err == nil {
		err = b.Jobs.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error {
			ofJobs = s.SecretUses(item, change)
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	uses := append(ofServices, ofJobs...)
	if change != nil { // releases keep versions from being pruned, but not an item from being removed
		uses = append(uses, catalog.Use{Kind: change.Kind, Name: change.Name, Versions: b.Projects.KeptVersions(*change)})
	}
	return uses, nil
}

// RestartOutdated updates the services that use an outdated version of an item, and returns warnings.
func (b *Schedulers) RestartOutdated(ctx context.Context, item *catalog.Item) ([]string, error) {
	var warnings []string
	err := b.Services.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		warnings = s.RollUsersOf(now, item)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return warnings, nil
}

// IsBuiltIn reports whether a framework is that of the services or the jobs.
func (b *Schedulers) IsBuiltIn(frameworkID string) bool {
	return frameworkID == b.Services.FrameworkID() || frameworkID == b.Jobs.FrameworkID()
}
