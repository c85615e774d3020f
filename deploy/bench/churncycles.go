package main

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/deploy/testbed"
)

// cycleService deploys a service with a port in a group of its own, waits until it runs, and deletes the group.
func cycleService(ctx context.Context, c churnCluster, name string) error {
	id := "/" + name + "/web"
	definition := map[string]any{
		"id": id, "args": []string{"/bin/sleep", "100000"}, "cpus": 0.5, "mem": 32,
		"portDefinitions": []map[string]any{{"port": 0, "name": "http"}},
	}
	if err := c.api.SendJSON(ctx, http.MethodPost, "/v2/apps", definition, new(any)); err != nil {
		return err
	}
	type service struct {
		App struct {
			TasksRunning int
			Deployments  []struct{}
		}
	}
	deployed := func(s service) bool { return s.App.TasksRunning == 1 && len(s.App.Deployments) == 0 }
	if err := pollUntil(ctx, c, "/v2/apps"+id, deployed); err != nil {
		return err
	}
	var deletion struct{ DeploymentID string }
	if err := c.api.SendJSON(ctx, http.MethodDelete, "/v2/groups/"+name, nil, &deletion); err != nil {
		return err
	}
	type deployment struct{ ID string }
	return pollUntil(ctx, c, "/v2/deployments", func(all []deployment) bool {
		return !slices.Contains(all, deployment{deletion.DeploymentID})
	})
}

// cycleJob creates a job, runs it successfully and deletes it.
func cycleJob(ctx context.Context, c churnCluster, name string) error {
	path := "/v1/jobs/" + name
	definition := map[string]any{"id": name, "run": map[string]any{"cmd": "true", "cpus": 0.5, "mem": 32, "disk": 0}}
	if err := c.api.SendJSON(ctx, http.MethodPost, "/v1/jobs", definition, new(any)); err != nil {
		return err
	}
	if err := c.api.SendJSON(ctx, http.MethodPost, path+"/runs", nil, new(any)); err != nil {
		return err
	}
	type job struct{ History struct{ SuccessCount int } }
	if err := pollUntil(ctx, c, path+"?embed=history", func(j job) bool { return j.History.SuccessCount == 1 }); err != nil {
		return err
	}
	response, err := c.api.Send(ctx, http.MethodDelete, path, nil)
	if err != nil {
		return err
	}
	return response.Close()
}

// cycleNode joins a node, waits until its agent has registered, and makes it leave.
func cycleNode(ctx context.Context, c churnCluster, name string) error {
	awaitAgents := func(n float64) error {
		return pollUntil(ctx, c, "/metrics/snapshot", func(m map[string]float64) bool { return m["master/slaves_active"] == n })
	}
	return c.WithExtraNode(ctx, name, c.spare, func(d *testbed.Machine) error {
		if err := awaitAgents(churnNodes + 1); err != nil {
			return err
		}
		if _, err := d.Run(ctx, "node", "leave", "--api", d.API()); err != nil {
			return err
		}
		return awaitAgents(churnNodes)
	})
}

// pollUntil fetches path from the leader until the response satisfies ok. It backs off, so that concurrent cycles
// leave the CPU to the cluster.
func pollUntil[T any](ctx context.Context, c churnCluster, path string, ok func(T) bool) error {
	ctx, cancel := context.WithTimeout(ctx, 5*testbed.Timeout)
	defer cancel()
	for delay := 200 * time.Millisecond; ; delay = min(delay*3/2, 2*time.Second) {
		if err := testbed.Pause(ctx, delay); err != nil {
			return fmt.Errorf("wait for %s: %w", path, err)
		}
		var response T
		if err := c.api.GetJSON(ctx, path, &response); err != nil || ok(response) {
			return err
		}
	}
}
