package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"muster/deploy/testbed"
	"muster/offers/mesos"
)

// leaderKilled measures the time from killing the leader to the next leader's first offer. The framework is subscribed
// at another node and holds all offers. The killed node is restarted for the next run.
func leaderKilled(nodes, voters int) func(ctx context.Context, m *machine) (outcome, error) {
	return func(ctx context.Context, m *machine) (outcome, error) { return killLeaders(ctx, m, nodes, voters) }
}

// maxDaemons is the number of daemons that one machine can run without significant contention.
const maxDaemons = 25

func killLeaders(ctx context.Context, m *machine, nodes, voters int) (o outcome, err error) {
	const runs = 5
	cfg := testbed.Config{Nodes: nodes, Resources: plenty, Voters: voters}
	if nodes > maxDaemons {
		cfg.Env = []string{"GOMAXPROCS=1"} // otherwise the threads of all daemons spin on the same few cores
	}
	err = withClusterOf(ctx, m, cfg, func(c *testbed.Cluster) (err error) {
		o.samples, err = killLeader(ctx, c, runs)
		o.notes = []string{fmt.Sprintf("%d daemons, %d voters; the framework's stream stayed open", nodes, voters)}
		return err
	})
	return o, err
}

// killLeader kills the leader runs times and returns the seconds until each successor's first offer.
func killLeader(ctx context.Context, c *testbed.Cluster, runs int) (seconds []float64, err error) {
	for range runs {
		leader, err := c.WaitUntilStable(ctx)
		if err != nil {
			return nil, err
		}
		gateway, err := c.Other(leader)
		if err != nil {
			return nil, err
		}
		err = withFramework(ctx, gateway, func(f *framework) error {
			took, err := f.nextOffer(ctx, leader, len(c.Machines))
			seconds = append(seconds, took.Seconds())
			return errors.Join(err, f.checkStreamIntact())
		})
		if err != nil {
			return nil, err
		}
		if err := leader.Start(); err != nil {
			return nil, err
		}
	}
	return seconds, nil
}

// nextOffer kills the leader and waits for an offer from its successor.
func (f *framework) nextOffer(ctx context.Context, leader *testbed.Machine, agents int) (time.Duration, error) {
	err := f.await(ctx, "the offers of all agents", func() bool { return len(f.offers) == agents })
	if err != nil {
		return 0, err
	}
	f.mu.Lock()
	var dead string // ID of the old leader, which prefixes its offer IDs
	for id := range f.offers {
		dead = id[:strings.LastIndex(id, "-")]
	}
	f.mu.Unlock()
	begin := time.Now()
	leader.Kill()
	var at time.Time
	err = f.await(ctx, "an offer of the next leader", func() bool {
		for id, o := range f.offers {
			if !strings.HasPrefix(id, dead) {
				at = o.at
				return true
			}
		}
		return false
	})
	return at.Sub(begin), err
}

// rollingRestart gracefully stops each node in turn while a framework is connected to that node. It measures the time
// from the stop signal until the framework receives an offer through another node.
func rollingRestart(ctx context.Context, m *machine) (o outcome, err error) {
	err = withCluster(ctx, m, 3, func(c *testbed.Cluster) error {
		for i, d := range c.Machines {
			if _, err := c.WaitUntilStable(ctx); err != nil {
				return err
			}
			took, err := moves(ctx, d, c.Machines[(i+1)%len(c.Machines)])
			o.samples = append(o.samples, took.Seconds())
			if err := errors.Join(err, d.Start()); err != nil {
				return err
			}
		}
		return nil
	})
	return o, err
}

func moves(ctx context.Context, from, to *testbed.Machine) (took time.Duration, err error) {
	offered := func(f *framework) error {
		return f.await(ctx, "an offer", func() bool { return len(f.offers) > 0 })
	}
	f, err := subscribe(ctx, from.API())
	if err != nil {
		return 0, err
	}
	defer f.abandon()
	if err := offered(f); err != nil {
		return 0, err
	}
	begin := time.Now()
	if err := from.Signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	<-f.ended
	err = withFramework(ctx, to, func(f *framework) error {
		err := offered(f)
		took = time.Since(begin)
		return err
	})
	return took, errors.Join(err, from.Stop())
}

// voterLost kills a follower in a four-node cluster and measures the time until there are three live voters again. Each
// run uses a new cluster, because a lost voter cannot be promoted again immediately.
func voterLost(ctx context.Context, m *machine) (o outcome, err error) {
	const runs = 3
	for range runs {
		err := withCluster(ctx, m, 4, func(c *testbed.Cluster) error {
			leader, err := c.WaitUntilStable(ctx)
			if err != nil {
				return err
			}
			took, err := loseVoter(ctx, c, leader)
			o.samples = append(o.samples, took.Seconds())
			return err
		})
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

func loseVoter(ctx context.Context, c *testbed.Cluster, leader *testbed.Machine) (time.Duration, error) {
	before, err := leader.Members(ctx)
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(c.Machines, func(d *testbed.Machine) bool { return d != leader && slices.Contains(before.Voters(), d.Name) })
	if i < 0 {
		return 0, fmt.Errorf("node %s is the only voter, so no other node can take over", leader.Name)
	}
	lost := c.Machines[i]
	begin := time.Now()
	lost.Kill()
	err = testbed.Await(ctx, "a voter to replace the lost one", func() bool {
		now, err := leader.Members(ctx)
		voters := now.Voters()
		return err == nil && len(voters) == 3 && !slices.Contains(voters, lost.Name)
	})
	return time.Since(begin), err
}

// daemonKilled kills and restarts a daemon that runs 100 tasks. It measures the time until the new daemon has recovered
// those tasks.
func daemonKilled(ctx context.Context, m *machine) (o outcome, err error) {
	const count, runs = 100, 5
	err = onFollower(ctx, m, func(c *testbed.Cluster, victim *testbed.Machine, f *framework) error {
		ids, _, err := f.launchIdle(ctx, victim, count)
		if err != nil {
			return err
		}
		for range runs {
			took, err := restart(ctx, victim, count)
			if err != nil {
				return err
			}
			o.samples = append(o.samples, took.Seconds())
			if err := f.checkStillRunning(ctx, c, ids); err != nil {
				return err
			}
		}
		o.notes = []string{fmt.Sprintf("none of the %d tasks was restarted or lost", count)}
		return f.checkStreamIntact()
	})
	return o, err
}

// onFollower calls do with a daemon that is not the leader. The daemon can be killed safely, because the framework is
// connected to the leader.
func onFollower(ctx context.Context, m *machine, do func(*testbed.Cluster, *testbed.Machine, *framework) error) error {
	return withCluster(ctx, m, 2, func(c *testbed.Cluster) error {
		leader, err := c.WaitUntilStable(ctx)
		if err != nil {
			return err
		}
		follower, err := c.Other(leader)
		if err != nil {
			return err
		}
		return withFramework(ctx, leader, func(f *framework) error { return do(c, follower, f) })
	})
}

// launchIdle launches count long-running tasks on d and returns their IDs and the time needed to start them.
func (f *framework) launchIdle(ctx context.Context, d *testbed.Machine, count int) ([]string, time.Duration, error) {
	ids, begin, err := f.launch(ctx, tasks{prefix: "stay", n: count, host: d.IP, argv: []string{"/bin/sleep", "100000"}})
	if err != nil {
		return nil, 0, err
	}
	var last time.Time
	for some := range slices.Chunk(ids, 100) { // tasks start in batches, so each chunk gets its own timeout
		at, err := f.reach(ctx, mesos.TaskState_TASK_RUNNING, some...)
		if err != nil {
			return nil, 0, err
		}
		if at.After(last) {
			last = at
		}
	}
	return ids, last.Sub(begin), nil
}

// checkStillRunning verifies that all tasks are running after a daemon restart.
func (f *framework) checkStillRunning(ctx context.Context, c *testbed.Cluster, ids []string) error {
	if _, err := c.WaitUntilStable(ctx); err != nil {
		return err
	}
	return f.reconcile(ctx, mesos.TaskState_TASK_RUNNING, ids...)
}

// restart kills and restarts a daemon, and returns the time until it has recovered all its tasks.
func restart(ctx context.Context, d *testbed.Machine, count int) (time.Duration, error) {
	before, err := running(ctx, d, count)
	if err != nil {
		return 0, err
	}
	begin := time.Now()
	d.Kill()
	if err := d.Start(); err != nil {
		return 0, err
	}
	after, err := running(ctx, d, count)
	took := time.Since(begin)
	if err != nil {
		return 0, err
	}
	for id, pid := range before {
		if after[id] != pid {
			return 0, fmt.Errorf("the PID of %s changed from %d to %d", id, pid, after[id])
		}
	}
	return took, nil
}
