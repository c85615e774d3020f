package far

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/deploy/testbed"
	"muster/node/client"
)

// Apply measures the time of `apply` with n new services, jobs and configs, relative to the time without a delay.
func Apply(ctx context.Context, muster string, n int) (r Result, err error) {
	var seconds []float64
	for _, roundTrip := range []time.Duration{0, RoundTrip} {
		err := withLaptop(ctx, testbed.Config{Muster: muster}, roundTrip, func(l *laptop) error {
			if err := l.writeDefinitions("definitions", n); err != nil {
				return err
			}
			c, err := l.measure(ctx, "apply", "definitions")
			seconds = append(seconds, c.elapsed.Seconds())
			r.note("with a delay of %v: %v", roundTrip, c)
			return err
		})
		if err != nil {
			return r, err
		}
	}
	r.Samples = []float64{seconds[1] / seconds[0]}
	return r, nil
}

// CopyFiles measures the CPU time of `task cp` of a directory into a container, relative to `tar c | tar x`. It takes
// the time of the whole machine, because the process that extracts the files is no child of the CLI or a daemon.
func CopyFiles(ctx context.Context, muster string, files int) (r Result, err error) {
	err = withLaptop(ctx, testbed.Config{Muster: muster}, RoundTrip, func(l *laptop) error {
		receiver := service("web", sleep)
		receiver["cpus"] = 2
		receiver["mem"] = 2048
		if err := l.define(ctx, "service", receiver); err != nil {
			return err
		}
		sandbox, err := l.sandbox(ctx, "web")
		if err != nil {
			return err
		}
		if err := l.writeFiles("files", files); err != nil {
			return err
		}

		var copied cost
		var tar, all time.Duration
		err = r.repeat(func() (_ float64, err error) {
			target := fmt.Sprint("copy", len(r.Samples))
			tar, err = machineCPUTime(func() error {
				_, err := l.shell(ctx, nil, fmt.Sprintf("mkdir %s; tar c files | tar x -C %[1]s", target))
				return err
			})
			if err != nil {
				return 0, err
			}
			all, err = machineCPUTime(func() (err error) {
				copied, err = l.measure(ctx, "task", "cp", "files", "web:"+sandbox+"/"+target)
				return err
			})
			return all.Seconds() / tar.Seconds(), err
		})
		r.note("%v; the whole machine: %d ms; tar: %d ms", copied, all.Milliseconds(), tar.Milliseconds())
		return err
	})
	return r, err
}

// machineCPUTime returns the CPU time that all other processes use during a call. This process runs the relay.
func machineCPUTime(do func() error) (time.Duration, error) {
	read := func() (time.Duration, error) {
		text, err := os.ReadFile("/proc/stat")
		if err != nil {
			return 0, err
		}
		var user, nice, system, idle, iowait, irq, softirq time.Duration // in ticks of 10 ms
		_, err = fmt.Fscan(strings.NewReader(string(text)), new(string),
			&user, &nice, &system, &idle, &iowait, &irq, &softirq)
		return (user+nice+system+irq+softirq)*10*time.Millisecond - processCPUTime(os.Getpid()), err
	}
	before, err := read()
	if err != nil {
		return 0, err
	}
	if err := do(); err != nil {
		return 0, err
	}
	after, err := read()
	return after - before, err
}

// SecretWrite measures the leader's CPU time for writing a secret, relative to that with the first number of stored
// secrets. It calls the API without a delay, because the leader's idle time would otherwise hide the cost.
func SecretWrite(ctx context.Context, muster string, stored ...int) (r Result, err error) {
	err = withCluster(ctx, testbed.Config{Muster: muster}, connectByBridge, func(c *cluster) error {
		api, err := c.leader.Client(client.Config{})
		if err != nil {
			return err
		}
		defer api.Close()

		var first time.Duration
		existing := 0
		for i, n := range stored {
			if err := writeSecrets(ctx, api, existing, n-secretBatch); err != nil {
				return err
			}
			existing = n - secretBatch
			each, err := secretWriteCost(ctx, api, c.leader.PID(), existing)
			if err != nil {
				return err
			}
			r.note("with %d stored: %.2f ms", n, 1000*each.Seconds())
			if i == 0 {
				first = each
				continue
			}
			r.Samples = append(r.Samples, each.Seconds()/first.Seconds())
			if each > 3*first {
				r.note("stopped there, because storing more would take too long")
				break
			}
		}
		return nil
	})
	return r, err
}

const secretBatch = 50

// secretWriteCost returns the median cost of a write in seven rounds. Each creates secretBatch secrets, changes them,
// and then deletes them.
func secretWriteCost(ctx context.Context, api *client.Client, leaderPID, existing int) (time.Duration, error) {
	var rounds []time.Duration
	for range 7 {
		before := processCPUTime(leaderPID)
		for i := range 2 * secretBatch {
			if err := writeSecret(ctx, api, existing+i%secretBatch); err != nil {
				return 0, err
			}
		}
		rounds = append(rounds, (processCPUTime(leaderPID)-before)/(2*secretBatch))

		for i := range secretBatch {
			if err := api.SendJSON(ctx, http.MethodDelete, secretPath(existing+i), nil, nil); err != nil {
				return 0, err
			}
		}
	}
	slices.Sort(rounds)
	return rounds[len(rounds)/2], nil
}

func secretPath(i int) string { return fmt.Sprint("/muster/v1/secrets/others/secret", i) }

func writeSecret(ctx context.Context, api *client.Client, i int) error {
	value := object{"files": []object{{"data": []byte(rand.Text())}}}
	return api.SendJSON(ctx, http.MethodPut, secretPath(i), value, nil)
}

func writeSecrets(ctx context.Context, api *client.Client, from, to int) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for i := from; i < to && ctx.Err() == nil; i++ {
		g.Go(func() error { return writeSecret(ctx, api, i) })
	}
	return g.Wait()
}
