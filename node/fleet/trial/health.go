package trial

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Health is the result of a node's check of itself.
type Health struct {
	// NotReady says why the node is not part of the cluster yet. It is empty if the node is ready.
	NotReady string
	// Faults describes other problems, by names that are the same in all releases. A fault fails a trial only if the
	// node did not have it before the change.
	Faults map[string]string
}

func (h Health) problem(tolerated map[string]string) string {
	if h.NotReady != "" {
		return h.NotReady
	}
	for _, name := range slices.Sorted(maps.Keys(h.Faults)) {
		if _, ok := tolerated[name]; !ok {
			return h.Faults[name]
		}
	}
	return ""
}

// report is a message from the daemon on trial to its supervisor. Its format may only gain fields.
type report struct {
	Healthy bool   `json:"healthy"`
	Problem string `json:"problem,omitempty"`
}

// probeInterval is a variable so that tests can shorten it.
var probeInterval = 200 * time.Millisecond

// healthyReports is the number of consecutive healthy reports that confirm a change.
const healthyReports = 15

// WatchHealth sets the node's health check. During a trial, it reports the results to the supervisor until ctx is
// canceled. Otherwise it returns immediately.
func (d *Daemon) WatchHealth(ctx context.Context, probe func() Health) error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	d.probe = probe
	d.mu.Unlock()
	for d.OnTrial() {
		problem := probe().problem(d.change.Load().Faults)
		if err := json.NewEncoder(d.supervisor).Encode(report{problem == "", problem}); err != nil {
			return fmt.Errorf("report health to the previous daemon: %w", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(probeInterval):
		}
	}
	return nil
}

func (d *Daemon) currentFaults() map[string]string {
	d.mu.Lock()
	probe := d.probe
	d.mu.Unlock()
	if probe == nil {
		return nil
	}
	return probe().Faults
}
