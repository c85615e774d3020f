package usage

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/node/frameworks/savings"
	"muster/node/monitoring/usage/recorder"
	"muster/offers/registry"
	"muster/offers/view"
)

// placements caches which workloads have completed tasks on each agent.
type placements struct {
	mu    sync.Mutex
	built time.Time
	all   map[placed]bool // replaced, never modified
}

const (
	// indexInterval limits how often the completed tasks are scanned, however many workers report new workloads.
	indexInterval = time.Second
	// viewDelay is the time that a task gets to appear as completed in the view, once it is no longer placed.
	viewDelay = 500 * time.Millisecond
)

type placed struct{ agent, workload string }

// dropForeign deletes from a report the workloads that the node is not known to have run (I12).
func (c *collector) dropForeign(ctx context.Context, peer string, r recorder.Report) error {
	var unverified []string
	c.mu.Lock()
	for id := range r.Days {
		if c.node(peer).days[id] == nil {
			unverified = append(unverified, id)
		}
	}
	c.mu.Unlock()
	unverified, err := c.withoutPlaced(ctx, peer, unverified)
	if err != nil || len(unverified) == 0 {
		return err
	}

	// The tasks of the remaining workloads have ended, so only the view's history can have them.
	var agents []*registry.Agent
	c.term.Read(func(s *registry.State) { agents = s.AgentsOfPeer(peer) })
	ran := func(all map[placed]bool, id string) bool {
		return slices.ContainsFunc(agents, func(a *registry.Agent) bool {
			return all[placed{a.GetInfo().GetId().GetValue(), id}]
		})
	}
	cached := c.placements.cached()
	if unverified = slices.DeleteFunc(unverified, func(id string) bool { return ran(cached, id) }); len(unverified) == 0 {
		return nil
	}
	current, err := c.placements.update(ctx, c.cfg.View)
	if err != nil {
		return err
	}
	for _, id := range unverified {
		if !ran(current, id) {
			delete(r.Days, id)
		}
	}
	return nil
}

// withoutPlaced deletes from a list the workloads that currently have a task on a node.
func (c *collector) withoutPlaced(ctx context.Context, peer string, ids []string) ([]string, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	v, err := c.cfg.View(ctx)
	if err != nil {
		return nil, err
	}
	for framework, tasks := range c.cfg.PlacedTasks(peer) {
		f := v.Framework(framework)
		if f == nil {
			continue
		}
		for _, task := range tasks {
			placed := savings.WorkloadOf(f.GetFrameworkInfo(), task)
			ids = slices.DeleteFunc(ids, func(id string) bool { return id == placed })
		}
	}
	return ids, nil
}

func (p *placements) cached() map[placed]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.all
}

// update returns an index that has the tasks which ended before the call. Concurrent calls share one.
func (p *placements) update(ctx context.Context, read func(context.Context) (*view.View, error)) (map[placed]bool, error) {
	visible := time.Now().Add(viewDelay)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.built.Before(visible) {
		return p.all, nil
	}
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(max(time.Until(visible), time.Until(p.built.Add(indexInterval)))):
	}
	began := time.Now()
	v, err := read(ctx)
	if err != nil {
		return nil, err
	}
	p.built, p.all = began, map[placed]bool{}
	for _, f := range slices.Concat(v.Frameworks(), v.CompletedFrameworks()) {
		info := f.GetFrameworkInfo()
		for _, t := range v.CompletedTasks(info.GetId().GetValue()) {
			p.all[placed{t.GetAgentId().GetValue(), savings.WorkloadOf(info, t.GetTaskId().GetValue())}] = true
		}
	}
	return p.all, nil
}
