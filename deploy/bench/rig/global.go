package main

import (
	"context"
	"fmt"
	"net/http"
)

// newGlobalService returns a service with a health check and an instance on each worker.
func newGlobalService(name string, revision int, volume bool) map[string]any {
	s := newService(name, 0, "hostname", "LIKE", "rig.*")
	delete(s, "instances")
	s["mode"], s["cmd"] = "global", fmt.Sprint("sleep ", 100000+revision)
	s["upgradeStrategy"] = map[string]any{"minimumHealthCapacity": 0.5, "maximumOverCapacity": 0}
	s["healthChecks"] = []any{map[string]any{
		"protocol": "COMMAND", "command": map[string]string{"value": "true"},
		"delaySeconds": 0, "intervalSeconds": 600, "timeoutSeconds": 120,
	}}
	if volume {
		data := map[string]any{"containerPath": "data", "persistent": map[string]any{"size": 8}}
		s["container"] = map[string]any{"volumes": []any{data}}
	}
	return s
}

// deployGlobal creates the global services, or updates them if they exist. It waits until their deployments finish.
func (r *rig) deployGlobal(ctx context.Context) error {
	if r.revision == 0 {
		r.tasks += r.opts.services * r.opts.nodes
	}
	r.revision++
	var services []any
	for i := range r.opts.services {
		services = append(services, newGlobalService(fmt.Sprint("global", i), r.revision, i < r.opts.volumes))
	}
	put := func() error { return r.send(ctx, http.MethodPut, "/v2/apps?partialUpdate=false", services, new(any)) }
	await := func(ctx context.Context) error {
		if err := r.awaitTasks(ctx); err != nil {
			return err
		}
		return r.await(ctx, func() error { return r.checkDeployed(ctx) })
	}
	return r.throttled(ctx, func() error { return r.timed(ctx, put, await) })
}

func (r *rig) checkDeployed(ctx context.Context) error {
	var deployments []struct{}
	err := r.voters.Machines[0].GetJSON(ctx, "/v2/deployments", &deployments)
	if err == nil && len(deployments) > 0 {
		err = fmt.Errorf("%d deployments are in progress", len(deployments))
	}
	return err
}
