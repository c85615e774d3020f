package marathon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"muster/node/api/nodetable"
	"muster/node/frameworks/services"
)

// HealthByAgent returns the services on each agent. The worst instance there represents a service.
func (a *API) HealthByAgent(ctx context.Context) (map[string][]nodetable.Service, error) {
	var instances []services.InstanceHealth
	if err := a.run.Do(ctx, func(s *services.Scheduler, now time.Time) error {
		instances = slices.Collect(s.InstanceHealths(now))
		return nil
	}); err != nil {
		return nil, err
	}
	byAgent, framework := map[string][]nodetable.Service{}, a.run.FrameworkID()
	for _, i := range instances {
		s := nodetable.Service{ID: i.Service, Health: nodetable.Starting}
		if i.Fault != "" {
			s.Health, s.Reason, s.Task, s.Framework = nodetable.Unhealthy, fmt.Sprintf("%.200s", i.Fault), i.Task, framework
		} else if i.Ready {
			s.Health = nodetable.Healthy
		}
		list := byAgent[i.Agent]
		if last := len(list) - 1; last < 0 || list[last].ID != s.ID {
			byAgent[i.Agent] = append(list, s)
		} else if cmp.Or(s.Health.Rank()-list[last].Health.Rank(), cmp.Compare(list[last].Task, s.Task)) < 0 {
			list[last] = s
		}
	}
	return byAgent, nil
}
