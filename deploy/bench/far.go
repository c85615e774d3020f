package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"muster/deploy/e2e/cluster"
	"muster/deploy/e2e/hosts"
)

const (
	farTrip  = 200 * time.Millisecond // round-trip time
	farLoss  = 0.01
	farQuiet = 10 * time.Minute
)

// farSites runs three voters over high-latency links. The leader must not change during a fault-free period. It then
// kills the leader, as leaderKilled does.
func farSites(ctx context.Context, m *machine) (o outcome, err error) {
	dir, err := os.MkdirTemp("", "muster-bench-far-")
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	between := hosts.NewDistance(farTrip/2, farLoss)
	defer func() { err = errors.Join(err, between.Close()) }()
	var sites []cluster.Host
	for i := range 3 {
		h, err := hosts.New(dir, fmt.Sprintf("site%d", i+1))
		if err != nil {
			return o, err
		}
		defer func() { _ = h.Release() }() // a failure surfaces when the directory is removed
		if err := between.Plug(h, fmt.Sprintf("10.77.0.%d/24", i+1)); err != nil {
			return o, err
		}
		sites = append(sites, h)
	}
	err = withClusterOf(ctx, m, cluster.Config{Hosts: sites, Resources: plenty}, func(c *cluster.Cluster) error {
		terms, err := passQuietly(ctx, c)
		if err != nil {
			return err
		}
		o.notes = []string{fmt.Sprintf("%v there and back, %v %% of packets lost; terms in %v without a fault: %d", farTrip, 100*farLoss, farQuiet, terms)}
		o.samples, err = killLeader(ctx, c, 5)
		return err
	})
	return o, err
}

// passQuietly leaves the cluster idle for farQuiet and returns the number of Raft terms in that period.
func passQuietly(ctx context.Context, c *cluster.Cluster) (uint64, error) {
	term := func() (uint64, error) {
		leader, err := c.Settled(ctx)
		if err != nil {
			return 0, err
		}
		now, err := leader.Members(ctx)
		return now.Term, err
	}
	if err := cluster.Pause(ctx, idleSettle); err != nil { // early leaders have not measured the latency yet
		return 0, err
	}
	before, err := term()
	if err == nil {
		err = cluster.Pause(ctx, farQuiet)
	}
	if err != nil {
		return 0, err
	}
	after, err := term()
	return after - before + 1, err
}
