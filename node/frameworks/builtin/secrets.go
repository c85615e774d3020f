package builtin

import (
	"context"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
	"muster/node/secrets/catalog"
)

// SecretUses returns the services and jobs that refer to secrets and configs.
func (b *Schedulers) SecretUses(ctx context.Context, change *catalog.Item) ([]catalog.Use, error) {
	var ofServices, ofJobs []catalog.Use
	err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		ofServices = s.SecretUses(change)
		return nil
	})
	if err == nil {
		err = b.Jobs.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error {
			ofJobs = s.SecretUses(change)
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

// RestartOutdated updates the services whose secrets or configs have changed, and returns warnings.
func (b *Schedulers) RestartOutdated(ctx context.Context) ([]string, error) {
	var warnings []string
	err := b.Services.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		warnings = s.RollSecrets(now)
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
