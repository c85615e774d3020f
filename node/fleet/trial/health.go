package trial

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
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
	Final   bool   `json:"final,omitempty"` // the problem is permanent
}

// probeInterval is a variable so that tests can shorten it.
var probeInterval = 200 * time.Millisecond

// healthyReports is the number of consecutive healthy reports that confirm a change.
const healthyReports = 15

// WatchHealth sets the node's health check. During a trial, it reports the results to the supervisor until ctx is
// canceled. Otherwise it returns immediately. test is nil if the node runs no containers.
func (d *Daemon) WatchHealth(ctx context.Context, probe func() Health, test ContainerTest) error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	d.probe = probe
	d.mu.Unlock()
	if !d.OnTrial() {
		return nil
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var containers report // takes precedence, so that a lost uplink does not hide a broken release
	tested := make(chan error, 1)
	if test != nil {
		containers.Problem = "its test containers have not finished"
		running.Go(func() { tested <- d.testContainers(ctx, test) })
	}
	for ctx.Err() == nil {
		problem := probe().problem(d.change.Load().Faults)
		r := cmp.Or(containers, report{Healthy: problem == "", Problem: problem})
		if err := json.NewEncoder(d.supervisor).Encode(r); err != nil {
			return fmt.Errorf("report health to the previous daemon: %w", err)
		}
		select {
		case <-ctx.Done():
		case err := <-tested:
			if containers = (report{}); err != nil {
				containers = report{Problem: err.Error(), Final: true}
			}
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
