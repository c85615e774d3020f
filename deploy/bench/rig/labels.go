package main

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"time"
)

const newLabel = "relabeled"

// changeLabel gives all nodes a label, and waits until a global service that selects it runs on every worker.
func (r *rig) changeLabel(ctx context.Context) error {
	service := newService("labeled", 0, "stage", "IS", newLabel)
	service["mode"] = "global"
	delete(service, "instances")
	if err := r.createService(ctx, service, r.opts.nodes); err != nil {
		return err
	}
	change := map[string]any{"selector": struct{}{}, "labels": map[string]string{"stage": newLabel}}
	began := time.Now()
	return r.timed(ctx,
		func() error { return r.send(ctx, http.MethodPatch, "/muster/v1/members", change, new(any)) },
		func(ctx context.Context) error {
			if err := r.await(ctx, func() error { return r.checkLabeled(ctx) }); err != nil {
				return err
			}
			r.record("agents-labeled", time.Since(began).Seconds(), "s")
			return r.awaitTasks(ctx)
		})
}

func (r *rig) checkLabeled(ctx context.Context) error {
	body, err := r.get(ctx, r.voters.Machines[0].API(), "/slaves")
	labeled, agents := bytes.Count(body, []byte(newLabel)), bytes.Count(body, []byte(`"hostname"`))
	if err == nil && labeled < max(agents, r.opts.nodes) {
		err = fmt.Errorf("%d of %d agents have the label", labeled, agents)
	}
	return err
}
