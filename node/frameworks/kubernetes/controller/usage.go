package controller

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/apitypes"
	"muster/node/frameworks/kubernetes"
	"muster/node/frameworks/kubernetes/metricsapi"
)

const (
	usageTimeout        = 5 * time.Second // for all agents together
	usageMaxAge         = 5 * time.Second // so that the load on an agent does not grow with the number of autoscalers
	maxConcurrentUsages = 256
)

// usageCache holds the latest report of each agent.
type usageCache struct {
	mu      sync.Mutex
	byAgent map[string]usageReport
}

type usageReport struct {
	requested time.Time
	tasks     func() []apitypes.TaskUsage // waits for the response
}

// Metrics returns the handler of the metrics API.
func (c *Controller) Metrics() http.Handler { return metricsapi.Backend(c.api, c.measure) }

func (c *Controller) measure(ctx context.Context, names []string) (map[string]metricsapi.NodeUsage, error) {
	var nodes map[string]kubernetes.NodeTasks
	if err := c.do(ctx, func(s *kubernetes.Scheduler, _ time.Time) { nodes = s.TasksOf(names) }); err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(maxConcurrentUsages)
	all, deadline := map[string]metricsapi.NodeUsage{}, time.Now().Add(usageTimeout)
	for name, tasks := range nodes {
		g.Go(func() error {
			if u, found := nodeUsage(tasks, c.runner.FrameworkID(), c.usageOf(ctx, tasks.Agent, deadline)); found {
				mu.Lock()
				defer mu.Unlock()
				all[name] = u
			}
			return nil
		})
	}
	return all, g.Wait()
}

// usageOf returns nil if the agent does not respond. Other requests share the response, so ctx does not cancel it.
func (c *Controller) usageOf(ctx context.Context, agent string, deadline time.Time) []apitypes.TaskUsage {
	c.usage.mu.Lock()
	report := c.usage.byAgent[agent]
	if time.Since(report.requested) > usageMaxAge {
		maps.DeleteFunc(c.usage.byAgent, func(_ string, r usageReport) bool { return time.Since(r.requested) > usageMaxAge })
		report = usageReport{time.Now(), sync.OnceValue(func() []apitypes.TaskUsage {
			ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
			defer cancel()
			view, err := c.cfg.AgentUsage(ctx, agent)
			if err != nil {
				c.cfg.Log.Debug("failed to get the usage of pods", "agent_id", agent, "err", err)
			}
			return view.Tasks
		})}
		c.usage.byAgent[agent] = report
	}
	c.usage.mu.Unlock()
	return report.tasks()
}

// nodeUsage ignores what an agent reports about the tasks of other frameworks and nodes.
func nodeUsage(
	tasks kubernetes.NodeTasks, framework string, rows []apitypes.TaskUsage,
) (total metricsapi.NodeUsage, found bool) {
	total.Pods = map[string]metricsapi.Usage{}
	for _, row := range rows {
		uid := tasks.Pods[row.TaskID]
		switch _, counted := total.Pods[uid]; {
		case row.FrameworkID != framework:
			continue
		case row.TaskID == tasks.Node: // this row excludes the pods
			total.At, found = row.At, true
		case uid == "" || counted:
			continue
		default:
			total.Pods[uid] = metricsapi.Usage{At: row.At, CPUs: row.CPUs, WorkingSet: row.MemWorkingSet}
		}
		total.CPUs, total.WorkingSet = total.CPUs+row.CPUs, total.WorkingSet+row.MemWorkingSet
	}
	return total, found
}
