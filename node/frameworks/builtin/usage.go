package builtin

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
	"muster/node/frameworks/services/marathon"
	"muster/offers/view"
)

const (
	usageTimeout        = 5 * time.Second // for all nodes together; shorter than services.UsageInterval
	maxConcurrentUsages = 256
)

// measureTasks collects the usage of services from their agents. An agent that does not respond in time is omitted.
func (b *Schedulers) measureTasks(
	ctx context.Context, byAgent map[string][]string, history bool,
) (out []marathon.TaskUsage) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	v, err := b.cfg.Views.Snapshot(ctx)
	if err != nil {
		b.cfg.Log.Debug("failed to get the usage of services", "err", err)
		return nil
	}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(maxConcurrentUsages)
	for agent, ids := range byAgent {
		g.Go(func() error {
			query := url.Values{"service": ids, "history": {strconv.FormatBool(history)}}
			rows, err := getFromAgent[[]marathon.TaskUsage](ctx, b, agent, serviceUsagePath+"?"+query.Encode())
			if err != nil {
				b.cfg.Log.Debug("failed to get the usage of services", "agent_id", agent, "err", err)
			}
			rows = ownRows(v, agent, rows)
			mu.Lock()
			defer mu.Unlock()
			out = append(out, rows...)
			return nil
		})
	}
	_ = g.Wait() // no goroutine returns an error
	return out
}

// ownRows drops what an agent reports about the tasks of other agents, and repeated rows.
func ownRows(v *view.View, agent string, rows []marathon.TaskUsage) []marathon.TaskUsage {
	frameworks, seen := v.Frameworks(), map[string]bool{}
	return slices.DeleteFunc(rows, func(row marathon.TaskUsage) bool {
		for _, f := range frameworks {
			t := v.Task(f.GetFrameworkInfo().GetId().GetValue(), row.Task)
			if t.GetAgentId().GetValue() == agent && !seen[row.Task] {
				seen[row.Task] = true
				return false
			}
		}
		return true
	})
}

func getFromAgent[T any](ctx context.Context, b *Schedulers, agent, path string) (none T, _ error) {
	peer := b.peerOfAgent(agent)
	if _, known := b.cfg.Mesh.Directory().Node(peer); !known && peer != b.cfg.Mesh.ID() {
		return none, errors.New("the node is not in the directory")
	}
	return feature.Call[T](ctx, b.cfg.Client, feature.Request{Method: http.MethodGet, Path: path, Peer: string(peer)}, nil)
}

// autoscale measures the autoscaled services, and passes the result to the scheduler.
func (b *Schedulers) autoscale(ctx context.Context) {
	var agents map[string][]string
	err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		agents = s.AutoscaledAgents()
		return nil
	})
	if err == nil {
		usage := map[string]services.Usage{}
		for _, t := range b.measureTasks(ctx, agents, false) {
			usage[t.Task] = services.Usage{CPUs: t.CPUs, Mem: t.Mem, Demand: t.Demand}
		}
		err = b.Services.Do(ctx, func(s *services.Scheduler, now time.Time) error {
			s.Autoscale(now, usage)
			return nil
		})
	}
	if err != nil && ctx.Err() == nil {
		b.cfg.Log.Warn("failed to autoscale services", "err", err)
	}
}

// Definitions returns the latest definition of each service and job, by its ID.
func (b *Schedulers) Definitions(ctx context.Context) (map[string]*definition.App, error) {
	all := map[string]*definition.App{}
	err := b.Services.Do(ctx, func(s *services.Scheduler, _ time.Time) error {
		for _, a := range s.Definitions(false) {
			if latest := s.App(a.ID); latest != nil {
				all[a.ID] = latest
			}
		}
		return nil
	})
	if err == nil {
		err = b.Jobs.Do(ctx, func(s *jobs.Scheduler, _ time.Time) error {
			maps.Copy(all, s.EffectiveTemplates())
			return nil
		})
	}
	return all, asUnavailable(err)
}
