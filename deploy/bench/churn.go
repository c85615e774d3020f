package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
	"muster/node/client"
)

const (
	churnNodes  = 3
	churnRounds = 5  // a run is measured before its first round and after each
	maxRaftLog  = 64 // MB
)

// churnRows returns the rows that measure what remains after objects have been created and deleted many times.
func churnRows() []row {
	services := &churn{name: "services", cycles: 5000, concurrent: 32, cycle: cycleService}
	jobs := &churn{name: "jobs", cycles: 5000, concurrent: 32, cycle: cycleJob}
	nodes := &churn{name: "nodes", cycles: 100, concurrent: 1, cycle: cycleNode}
	return []row{
		services.row("leader-memory", "×", 1.1, lastToFirst, leaderMemory, followerMemory, leaderFiles),
		services.row("raft-log", "MB", maxRaftLog, largest, raftLogSize),
		services.row("raft-snapshot", "MB", 0, largest, snapshotSize),
		services.row("data-directory", "MB", 0, largest, otherDataSize, sandboxSize),
		jobs.row("jobs-memory", "×", 1.1, lastToFirst, leaderMemory, followerMemory, raftLogSize, snapshotSize),
		nodes.row("nodes-directory", "nodes", churnNodes, largest, directoryNodes),
		nodes.row("nodes-memory", "×", 1.1, lastToFirst, leaderMemory, followerMemory, leaderFiles, otherDataSize),
	}
}

func lastToFirst(rounds []float64) float64 { return rounds[len(rounds)-1] / rounds[0] }

func largest(rounds []float64) float64 { return extreme(rounds, lower) }

// churn is one run of create-and-delete cycles, which several rows share.
type churn struct {
	name               string
	cycles, concurrent int
	cycle              func(ctx context.Context, c churnCluster, name string) error

	done       bool
	err        error
	footprints []footprint
}

// churnCluster is the cluster on which cycles run.
type churnCluster struct {
	*testbed.Cluster
	leader *testbed.Machine
	term   uint64         // the leader's Raft term
	api    *client.Client // connects to the leader
	spare  *hosts.Host    // a machine without a node
}

// row returns a row whose value summarizes the first gauge. The notes list all the given gauges.
func (r *churn) row(name, unit string, goal float64, summarize func([]float64) float64, gauges ...footprintGauge) row {
	return row{
		name: "churn/" + name, unit: unit, goal: goal, noGoal: goal == 0, better: lower, root: true, timeout: time.Hour,
		measure: func(ctx context.Context, m *machine) (o outcome, err error) {
			if !r.done {
				r.done, r.err = true, r.run(ctx, m)
			}
			if r.err != nil {
				return o, r.err
			}
			var rounds []float64
			for _, f := range r.footprints[1:] {
				rounds = append(rounds, f[gauges[0]])
			}
			o.samples = []float64{summarize(rounds)}
			for _, g := range gauges {
				var values []string
				for _, f := range r.footprints {
					values = append(values, number(f[g]))
				}
				o.note("%s, every %d %s from 0: %s", g, r.cycles/churnRounds, r.name, strings.Join(values, ", "))
			}
			return o, nil
		},
	}
}

func (r *churn) run(ctx context.Context, m *machine) (err error) {
	if text := os.Getenv("CYCLES"); text != "" {
		if r.cycles, err = strconv.Atoi(text); err != nil || r.cycles < churnRounds {
			return fmt.Errorf("CYCLES is %q: expected a number of at least %d", text, churnRounds)
		}
	}
	return withChurnCluster(ctx, m, nil, func(c churnCluster) error { return r.runRounds(ctx, c, m.verbose) })
}

// withChurnCluster calls do with a cluster whose daemons have further arguments.
func withChurnCluster(ctx context.Context, m *machine, args []string, do func(churnCluster) error) error {
	return withMachineSet(churnNodes+1, nil, func(b machineSet) error {
		cfg := b.config(churnNodes, "on")
		cfg.Args = append(cfg.Args, args...)
		return withClusterOf(ctx, m, cfg, func(c *testbed.Cluster) error {
			leader, err := c.WaitUntilStable(ctx)
			if err != nil {
				return err
			}
			members, err := leader.Members(ctx)
			if err != nil {
				return err
			}
			api, err := leader.Client(client.Config{})
			if err != nil {
				return err
			}
			defer api.Close()
			return do(churnCluster{c, leader, members.Term, api, b.machines[churnNodes]})
		})
	})
}

func (r *churn) runRounds(ctx context.Context, c churnCluster, verbose bool) error {
	started := 0
	for round := range churnRounds + 1 {
		group, groupCtx := errgroup.WithContext(ctx)
		group.SetLimit(r.concurrent)
		for ; started < round*(r.cycles/churnRounds) && groupCtx.Err() == nil; started++ {
			name := fmt.Sprintf("cycle%05d", started)
			group.Go(func() error { return r.cycle(groupCtx, c, name) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
		f, err := measureFootprint(ctx, c)
		if err != nil {
			return err
		}
		r.footprints = append(r.footprints, f)
		if verbose {
			fmt.Fprintf(os.Stderr, "\n%s after %d %s: %v\n", time.Now().Format(time.TimeOnly), started, r.name, f)
		}
		if err := saveChurnProfiles(c, fmt.Sprint(r.name, "-", started)); err != nil {
			return err
		}
	}
	return nil
}
