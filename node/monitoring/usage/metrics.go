package usage

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"muster/node/feature"
	"muster/node/frameworks/savings"
	"muster/node/monitoring/usage/recorder"
)

// ServiceMetrics returns the usage of the visible services that have run in the last hour, summed over all nodes.
// It works only on the leader.
func (f *Feature) ServiceMetrics(ctx context.Context, visible func(service string) bool) ([]prometheus.Metric, error) {
	c := f.leading.Load()
	if c == nil {
		return nil, feature.ErrNotLeading
	}
	selected := func(id string) bool { return savings.IsService(id) && visible(id) }
	c.refresh(ctx, func(n *nodeUsage) bool { return slices.ContainsFunc(slices.Collect(maps.Keys(n.days)), selected) })

	c.mu.Lock()
	ids := slices.Collect(maps.Keys(c.totals))
	c.mu.Unlock()

	var metrics []prometheus.Metric
	for _, id := range ids {
		if !selected(id) {
			continue
		}
		if days := c.history(id); len(days) > 0 && time.Since(time.Unix(days[len(days)-1].To, 0)) < time.Hour {
			metrics = append(metrics, recorder.DayMetrics(id, days[len(days)-1])...)
		}
	}
	return metrics, nil
}
