package node

import (
	"context"
	"time"

	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
	"muster/node/secrets/catalog"
)

// secretConsumers gives the store access to the built-in schedulers.
type secretConsumers struct{ n *Node }

func (c secretConsumers) Uses(ctx context.Context, change *catalog.Item) ([]catalog.Use, error) {
	var ofServices, ofJobs []catalog.Use
	err := c.n.services.run.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		ofServices = s.SecretUses(change)
		return nil
	})
	if err == nil {
		err = c.n.services.jobs.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error {
			ofJobs = s.SecretUses(change)
			return nil
		})
	}
	if err != nil {
		return nil, err
	}
	return append(ofServices, ofJobs...), nil
}

func (c secretConsumers) Roll(ctx context.Context) ([]string, error) {
	var warnings []string
	err := c.n.services.run.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		warnings = s.RollSecrets(now)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return warnings, nil
}

func (c secretConsumers) IsBuiltIn(frameworkID string) bool {
	return frameworkID == c.n.services.run.FrameworkID() || frameworkID == c.n.services.jobs.FrameworkID()
}
