package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"muster/node/network/diagnose"
)

// rollout is a change that starts instances.
type rollout struct {
	instances map[string]int // by the ID of their service
	submit    func(context.Context) error
	finish    func() // if set, it is called between the end of the timing and the counting of tasks
}

// measureRollout times a rollout until all of its instances are ready in the network map, and records the cost of one.
// If the rollout does not finish, that cost refers to the instances that have started.
func (r *rig) measureRollout(ctx context.Context, change rollout) error {
	before, err := r.countTasks(ctx)
	if err != nil {
		return err
	}
	nothing := func() error { return nil } // the requests belong in the profiles
	rolloutErr := r.timed(ctx, nothing, func(ctx context.Context) error {
		if err := change.submit(ctx); err != nil {
			return err
		}
		if err := r.await(ctx, func() error { return r.checkDeployed(ctx) }); err != nil {
			return err
		}
		return r.await(ctx, func() error { return r.checkMap(ctx, change.instances) })
	})
	if change.finish != nil {
		change.finish()
	}
	after, err := r.countTasks(context.WithoutCancel(ctx))
	if err != nil {
		return errors.Join(rolloutErr, err)
	}

	started := 0.0
	for _, state := range taskStates {
		n := after[state] - before[state]
		started += n
		if n != 0 && state != "running" {
			r.record("tasks-"+state, n, "")
		}
	}

	instances := 0.0
	for _, n := range change.instances {
		instances += float64(n)
	}
	if rolloutErr != nil {
		instances = min(instances, started)
	}
	r.record("instances", instances, "")
	r.record("started-tasks", started, "")
	if instances <= 0 {
		return rolloutErr
	}
	return errors.Join(rolloutErr, r.recordCosts(instances))
}

// recordCosts divides the measurements of a timed phase by its number of instances.
func (r *rig) recordCosts(instances float64) error {
	r.record("leader-cpu-per-instance", r.recorded("leader-cpu")*1e3/instances, "ms")
	r.record("worker-cpu-per-instance", r.recorded("worker-cpu")*float64(r.opts.nodes)/instances, "ms")
	if r.profiler.out == "" {
		return nil
	}
	r.record("leader-allocated-per-instance", r.recorded("leader-allocated")*1e3/instances, "kB")
	return r.recordParts(instances)
}

// taskStates are the states of the tasks that count as started.
var taskStates = []string{
	"running", "killing", "finished", "failed", "killed", "lost", "error", "dropped", "gone", "unreachable",
}

// countTasks returns the leader's number of tasks in each of the taskStates.
func (r *rig) countTasks(ctx context.Context) (map[string]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	leader, _, err := r.leader(ctx)
	if err != nil {
		return nil, err
	}
	var metrics map[string]float64
	if err := r.getJSON(ctx, leader.API(), "/metrics/snapshot", &metrics); err != nil {
		return nil, err
	}
	counts := map[string]float64{}
	for _, state := range taskStates {
		counts[state] = metrics["master/tasks_"+state]
	}
	return counts, nil
}

func (r *rig) checkDeployed(ctx context.Context) error {
	var deployments []struct{}
	err := r.getJSON(ctx, r.voters.Machines[0].API(), "/v2/deployments", &deployments)
	if err == nil && len(deployments) > 0 {
		err = fmt.Errorf("%d deployments are in progress", len(deployments))
	}
	return err
}

// checkMap returns an error unless another voter's copy of the network map has exactly the given ready instances.
func (r *rig) checkMap(ctx context.Context, instances map[string]int) error {
	leader, _, err := r.leader(ctx)
	if err != nil {
		return err
	}
	voter, err := r.voters.Other(leader)
	if err != nil {
		return err
	}
	var list diagnose.ServiceList
	if err := r.getJSON(ctx, voter.API(), diagnose.ServicesPath, &list); err != nil {
		return err
	}

	complete, example := 0, ""
	for _, s := range list.Services {
		want, ok := instances[s.ID]
		if !ok {
			continue
		}
		if s.Ready == want && len(s.Backends) == want {
			complete++
		} else {
			example = fmt.Sprintf("; %s has %d of %d, and %d are ready", s.ID, len(s.Backends), want, s.Ready)
		}
	}
	if complete < len(instances) {
		return fmt.Errorf("the network map has all instances of %d of %d services%s", complete, len(instances), example)
	}
	return nil
}

// getJSON has no timeout of its own, unlike the method of a voter, because a large cluster's responses take a while.
func (r *rig) getJSON(ctx context.Context, api, path string, into any) error {
	body, err := r.get(ctx, api, path)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}
