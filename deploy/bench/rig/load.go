package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"muster/deploy/testbed"
)

const (
	probeInterval = 10 * time.Second
	canaryName    = "canary"
	canaryCommand = "sleep 999999"
)

// probe is an operation that is repeated during a rollout.
type probe struct {
	name      string
	run       func(context.Context) error
	durations []time.Duration
	failures  int
}

// repeat runs the probe at least once, until done is closed. It finishes the last attempt, which may be the slowest.
func (p *probe) repeat(ctx context.Context, done <-chan struct{}) {
	time.Sleep(time.Second) // lets the rollout begin
	for {
		began := time.Now()
		err := p.run(ctx)
		p.durations = append(p.durations, time.Since(began))
		if err != nil && ctx.Err() == nil {
			p.failures++
			fmt.Fprintf(os.Stderr, "load: %s: %v\n", p.name, err)
		}

		select {
		case <-done:
			return
		case <-time.After(probeInterval):
		}
	}
}

// measureLoad is deployGlobal, but also measures how well the cluster does its other work during the rollout.
func (r *rig) measureLoad(ctx context.Context) error {
	// Without a backoff, the time of a restart does not depend on the number of earlier crashes.
	canary := newService(canaryName, 1, "hostname", "IS", workerName(r.opts.nodes-1))
	canary["cmd"] = canaryCommand
	canary["backoffSeconds"] = 0
	if err := r.createService(ctx, canary, 1); err != nil {
		return err
	}
	if err := r.awaitTasks(ctx); err != nil {
		return err
	}
	_, term, err := r.leader(ctx)
	if err != nil {
		return err
	}

	status := &probe{name: "status", run: r.runStatus}
	restart := &probe{name: "restart", run: r.crashCanary}
	var probes sync.WaitGroup
	done := make(chan struct{})
	change := r.nextRevision()
	submit := change.submit
	change.submit = func(ctx context.Context) error {
		probes.Go(func() { status.repeat(ctx, done) })
		probes.Go(func() { restart.repeat(ctx, done) })
		return submit(ctx)
	}
	change.finish = func() {
		close(done)
		probes.Wait()
	}
	err = r.measureRollout(ctx, change)

	r.recordProbe(status)
	r.recordProbe(restart)
	if last := r.recorded("raft-term"); last > 0 {
		r.record("elections", last-float64(term), "")
	}
	if err != nil {
		return err
	}
	r.record("replaced", r.recorded("started-tasks")-r.recorded("instances")-float64(r.crashes), "")
	return nil
}

func (r *rig) recordProbe(p *probe) {
	if len(p.durations) == 0 {
		return
	}
	first := p.durations[0] // while the leader admits the services
	slices.Sort(p.durations)
	if p.failures == 0 { // a quick failure must not pass for a quick response
		r.record(p.name+"-slowest", slices.Max(p.durations).Seconds(), "s")
	}
	r.record(p.name+"-first", first.Seconds(), "s")
	r.record(p.name+"-median", p.durations[len(p.durations)/2].Seconds(), "s")
	r.record(p.name+"-attempts", float64(len(p.durations)), "")
	r.record(p.name+"-failures", float64(p.failures), "")
}

func (r *rig) runStatus(ctx context.Context) error {
	d := r.voters.Machines[0]
	_, err := d.Run(ctx, "status", "--api", d.API())
	return err
}

// crashCanary makes the canary's container exit, and waits until the leader lists a running replacement.
func (r *rig) crashCanary(ctx context.Context) error {
	crashed, err := r.runningCanary(ctx)
	if err != nil {
		return err
	}
	if crashed == "" {
		return errors.New("the canary is not running")
	}
	if _, err := r.hosts[len(r.hosts)-1].query(hostQuery{Crash: canaryCommand}); err != nil {
		return err
	}
	r.crashes++

	for {
		if err := testbed.Pause(ctx, pollInterval/2); err != nil {
			return err
		}
		id, err := r.runningCanary(ctx)
		if err != nil {
			return err
		}
		if id != "" && id != crashed {
			return nil
		}
	}
}

// runningCanary returns the ID of the canary's running task, or "" if there is none.
func (r *rig) runningCanary(ctx context.Context) (string, error) {
	var list struct{ Tasks []struct{ ID, State string } }
	err := r.getJSON(ctx, r.voters.Machines[0].API(), "/v2/apps"+group+"/"+canaryName+"/tasks", &list)
	for _, t := range list.Tasks {
		if t.State == "TASK_RUNNING" {
			return t.ID, nil
		}
	}
	return "", err
}
