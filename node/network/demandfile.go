package network

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/isolate/lib/durable"
	"muster/node/netmap"
)

// The saved map lacks the order of the keys, those that the leader has not answered, and all keys if it is whole.
const (
	demandFile      = "requests.json"
	demandSaveDelay = 10 * time.Second
)

// savedDemand lists keys, oldest first. It has no times, because a node may boot with a wrong clock.
type savedDemand struct {
	Keys []netmap.Key `json:"keys"`
	Used []netmap.Key `json:"used"`
}

// load adds the keys that an earlier daemon has saved in dir, as old requests.
func (d *demand) load(dir string) error {
	data, err := os.ReadFile(filepath.Join(dir, demandFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var saved savedDemand
	if err := json.Unmarshal(data, &saved); err != nil {
		return err
	}
	now := time.Now()
	for _, k := range saved.Used {
		d.keep(now, k)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, k := range saved.Keys {
		d.put(k, now.Add(-keyLifetime-time.Duration(len(saved.Keys)-i)))
	}
	d.evict(now)
	return nil
}

// saveLoop saves the keys shortly after each change, and when ctx is done.
func (d *demand) saveLoop(ctx context.Context, dir string, log *slog.Logger) {
	for failing, last := false, false; !last; {
		select {
		case <-ctx.Done():
		case <-d.unsaved:
			backoff.Sleep(ctx, demandSaveDelay)
		}
		last = ctx.Err() != nil
		drain(d.unsaved)
		err := d.save(dir)
		if err != nil {
			if notify(d.unsaved); !failing {
				log.Warn("failed to save the requests for the network map", "err", err)
			}
		}
		failing = err != nil
	}
}

func (d *demand) save(dir string) error {
	d.mu.Lock()
	saved := savedDemand{slices.SortedFunc(maps.Keys(d.added), d.compareAge), slices.Clone(d.used)}
	d.mu.Unlock()
	if len(saved.Keys) == 0 {
		return nil
	}
	data, err := json.Marshal(saved)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, demandFile), data, 0o600)
}
