package podstart

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"muster/deploy/e2e/kubernetes/fixture"
	"muster/deploy/testbed"
)

const (
	singleRounds = 20
	burstRounds  = 6
	burstSize    = 100

	stepTimeout = 10 * time.Minute
	// relistPeriod is how often the kubelet polls its containers. It reports a pod as ready only after such a poll.
	relistPeriod = time.Second
)

// Result holds the measurements of one run, in seconds.
type Result struct {
	Create float64    // from `muster kubernetes create` until the first pod is ready
	Single Comparison // one pod
	Burst  Comparison // 100 pods
}

// Comparison holds, for each round, the seconds from creating pods until all of them are ready.
type Comparison struct{ Muster, Plain []float64 }

// Run measures both clusters on one simulated machine. bin is the directory of the binaries; see fixture.Config.
func Run(ctx context.Context, bin string) (Result, error) {
	dir, err := os.MkdirTemp("", "muster-bench-")
	if err != nil {
		return Result{}, err
	}
	c, err := fixture.Start(ctx, fixture.Config{Bin: bin, Dir: dir, Machines: 1})
	if err != nil {
		return Result{}, errors.Join(err, os.RemoveAll(dir))
	}
	result, err := measure(ctx, c)
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, c.Logs())
	}
	if stopErr := c.Stop(); stopErr != nil {
		return result, errors.Join(err, fmt.Errorf("%w\nthe cluster's directory was kept: %s", stopErr, dir))
	}
	return result, errors.Join(err, os.RemoveAll(dir))
}

func measure(ctx context.Context, c *fixture.Cluster) (r Result, err error) {
	image, err := c.PushNodeImage(ctx)
	if err := errors.Join(err, c.PushBusybox(ctx)); err != nil {
		return r, err
	}
	began := time.Now()
	if err := c.Create(ctx); err != nil {
		return r, err
	}
	original, err := findComponents(ctx, c.Client())
	if err != nil {
		return r, err
	}
	muster, err := connect(ctx, original[apiServer])
	if err != nil {
		return r, err
	}
	ready, err := muster.runPods(ctx, 1)
	if err != nil {
		return r, err
	}
	r.Create = ready.Sub(began).Seconds()

	plain, err := startPlain(ctx, c.Client(), image, original)
	if err != nil {
		return r, fmt.Errorf("start plain Kubernetes: %w", err)
	}
	if r.Single, err = compare(ctx, [2]api{muster, plain}, 1, singleRounds); err != nil {
		return r, err
	}
	r.Burst, err = compare(ctx, [2]api{muster, plain}, burstSize, burstRounds)
	return r, err
}

// compare measures muster's cluster and the plain one in the order ABBA, which cancels a steady change in the
// machine's load.
func compare(ctx context.Context, sides [2]api, pods, rounds int) (Comparison, error) {
	var seconds [2][]float64
	for turn := range 2 * rounds {
		side := (turn + 1) / 2 % 2
		// Without a random pause, each turn would start at the same point of the kubelet's period.
		if err := testbed.Pause(ctx, rand.N(relistPeriod)); err != nil {
			return Comparison{}, err
		}
		began := time.Now()
		ready, err := sides[side].runPods(ctx, pods)
		if err != nil {
			return Comparison{}, err
		}
		seconds[side] = append(seconds[side], ready.Sub(began).Seconds())
	}
	return Comparison{Muster: seconds[0], Plain: seconds[1]}, nil
}
