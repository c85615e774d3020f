package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"time"

	"muster/node/client"
)

const newLabel = "relabeled"

// changeLabel gives all nodes a label, and waits until a global service that selects it runs on every worker. It must
// not run together with the phase service.
func (r *rig) changeLabel(ctx context.Context) error {
	c, err := client.New(client.Config{Address: r.voters.Daemons[0].API()})
	if err != nil {
		return err
	}
	defer c.Close()
	service := map[string]any{
		"id": "/labeled", "cmd": "sleep 100000", "mode": "global", "cpus": 0.1, "mem": 32,
		"constraints": [][]string{{"stage", "IS", newLabel}, {"kind", "IS", "rig"}},
	}
	if err := c.SendJSON(ctx, http.MethodPost, "/v2/apps", service, new(any)); err != nil {
		return err
	}
	change := map[string]any{"selector": struct{}{}, "labels": map[string]string{"stage": newLabel}}
	began := time.Now()
	return r.timed(ctx,
		func() error { return c.SendJSON(ctx, http.MethodPatch, "/muster/v1/members", change, new(any)) },
		func(ctx context.Context) error {
			if err := r.await(ctx, func() error { return r.checkLabeled(ctx) }); err != nil {
				return err
			}
			r.record("agents-labeled", time.Since(began).Seconds(), "s")
			return r.awaitMetric(ctx, "master/tasks_running", r.opts.nodes)
		})
}

func (r *rig) checkLabeled(ctx context.Context) error {
	body, err := get(ctx, r.voters.Daemons[0].API(), "/slaves")
	labeled, agents := bytes.Count(body, []byte(newLabel)), bytes.Count(body, []byte(`"hostname"`))
	if err == nil && labeled < max(agents, r.opts.nodes) {
		err = fmt.Errorf("%d of %d agents have the label", labeled, agents)
	}
	return err
}
