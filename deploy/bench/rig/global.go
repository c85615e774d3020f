package main

import (
	"context"
	"fmt"
	"net/http"

	"golang.org/x/sync/errgroup"
)

const (
	smallInstances     = 2 // of each service in the phase small
	concurrentRequests = 8 // in the phase small
)

// newCheckedService returns a replicated service with a health check.
func newCheckedService(name string, instances, revision int) map[string]any {
	s := newService(name, instances, "hostname", "LIKE", "rig.*")
	s["cmd"] = fmt.Sprint("sleep ", 100000+revision)
	s["upgradeStrategy"] = map[string]any{"minimumHealthCapacity": 0.5, "maximumOverCapacity": 0}
	s["healthChecks"] = []any{map[string]any{
		"protocol": "COMMAND", "command": map[string]string{"value": "true"},
		"delaySeconds": 0, "intervalSeconds": 600, "timeoutSeconds": 120,
	}}
	return s
}

// newGlobalService returns a service with a health check and an instance on each worker.
func newGlobalService(name string, revision int, volume bool) map[string]any {
	s := newCheckedService(name, 0, revision)
	delete(s, "instances")
	s["mode"] = "global"
	if volume {
		data := map[string]any{"containerPath": "data", "persistent": map[string]any{"size": 8}}
		s["container"] = map[string]any{"volumes": []any{data}}
	}
	return s
}

// nextRevision returns the rollout that creates the services of -services, or updates them if they exist. Each has as
// many instances as there are workers.
func (r *rig) nextRevision() rollout {
	if r.revision == 0 {
		r.tasks += r.opts.services * r.opts.nodes
	}
	r.revision++

	var services []map[string]any
	for i := range r.opts.services - r.opts.replicated {
		services = append(services, newGlobalService(fmt.Sprint("global", i), r.revision, i < r.opts.volumes))
	}
	for i := range r.opts.replicated {
		services = append(services, newCheckedService(fmt.Sprint("replicated", i), r.opts.nodes, r.revision))
	}
	instances := map[string]int{}
	for _, s := range services {
		instances[s["id"].(string)] = r.opts.nodes
	}
	return rollout{instances: instances, submit: func(ctx context.Context) error {
		return r.send(ctx, http.MethodPut, "/v2/apps?partialUpdate=false", services, new(any))
	}}
}

func (r *rig) deployGlobal(ctx context.Context) error {
	return r.throttled(ctx, func() error { return r.measureRollout(ctx, r.nextRevision()) })
}

// deploySmall creates many small services, each with a request of its own.
func (r *rig) deploySmall(ctx context.Context) error {
	var services []map[string]any
	instances := map[string]int{}
	for i := range r.opts.small {
		s := newCheckedService(fmt.Sprint("small", i), smallInstances, 0)
		services = append(services, s)
		instances[s["id"].(string)] = smallInstances
	}
	r.tasks += r.opts.small * smallInstances

	return r.measureRollout(ctx, rollout{instances: instances, submit: func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		g.SetLimit(concurrentRequests)
		for _, s := range services {
			g.Go(func() error { return r.send(ctx, http.MethodPost, "/v2/apps", s, new(any)) })
		}
		return g.Wait()
	}})
}
