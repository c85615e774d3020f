package far

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"muster/deploy/testbed"
)

// ServiceLogs measures the time of `service logs`, relative to `task exec -- cat` of the same bytes.
func ServiceLogs(ctx context.Context, muster string, size int) (r Result, err error) {
	err = withLaptop(ctx, testbed.Config{Muster: muster}, RoundTrip, func(l *laptop) error {
		if err := l.startLogger(ctx, "web", size); err != nil {
			return err
		}
		var cat, logs cost
		err := r.repeat(func() (_ float64, err error) {
			if cat, err = l.measure(ctx, "task", "exec", "web", "--", "cat", "log"); err != nil {
				return 0, err
			}
			if logs, err = l.measure(ctx, "service", "logs", "web"); err != nil {
				return 0, err
			}
			return logs.elapsed.Seconds() / cat.elapsed.Seconds(), checkLines(logs, cat.printed.lines)
		})
		r.note("service logs: %v", logs)
		r.note("task exec: %v", cat)
		return err
	})
	return r, err
}

func checkLines(c cost, want int) error {
	if c.printed.lines != want {
		return fmt.Errorf("the command printed %d lines instead of %d", c.printed.lines, want)
	}
	return nil
}

// JobLogs measures the seconds that `job logs` takes for a finished run whose items each print one line.
func JobLogs(ctx context.Context, muster string, items int) (r Result, err error) {
	err = withLaptop(ctx, testbed.Config{Muster: muster}, RoundTrip, func(l *laptop) error {
		if err := l.define(ctx, "job", sweep("sweep", items)); err != nil {
			return err
		}
		if err := l.run(ctx, "job start sweep --wait"); err != nil {
			return err
		}
		var logs cost
		err := r.repeat(func() (_ float64, err error) {
			if logs, err = l.measure(ctx, "job", "logs", "sweep"); err != nil {
				return 0, err
			}
			return logs.elapsed.Seconds(), checkLines(logs, items)
		})
		r.note("%v", logs)
		return err
	})
	return r, err
}

// Grep measures the daemons' CPU time for `service logs --grep`, relative to GNU grep's, for a literal and for an
// alternation.
func Grep(ctx context.Context, muster string, size int) (literal, alternation Result, err error) {
	cfg := testbed.Config{Muster: muster, Args: []string{"--max-stdout-size", "25MB"}} // the default keeps 100 MB
	err = withLaptop(ctx, cfg, RoundTrip, func(l *laptop) (err error) {
		if err := l.startLogger(ctx, "web", size); err != nil {
			return err
		}
		if _, err := l.shell(ctx, nil, accessLog(size)); err != nil {
			return err
		}
		if literal, err = l.compareWithGrep(ctx, "status=503"); err != nil {
			return err
		}
		alternation, err = l.compareWithGrep(ctx, "error|warn|status=5..")
		return err
	})
	return literal, alternation, err
}

func (l *laptop) compareWithGrep(ctx context.Context, pattern string) (r Result, err error) {
	var logs cost
	var grep time.Duration
	err = r.repeat(func() (_ float64, err error) {
		var matches counter
		if grep, err = l.shell(ctx, &matches, "LC_ALL=C exec grep -E '"+pattern+"' log"); err != nil {
			return 0, err
		}
		if logs, err = l.measure(ctx, "service", "logs", "web", "--grep", pattern); err != nil {
			return 0, err
		}
		return logs.nodesCPU.Seconds() / grep.Seconds(), checkLines(logs, matches.lines)
	})
	r.note("%v; GNU grep: %d ms", logs, grep.Milliseconds())
	return r, err
}

// IdleFollow measures `compose logs -f` of services that print nothing, in kB per second and in percent of a core. The
// CPU time is that of the CLI, plus what the daemons use more than in the periods before and after.
func IdleFollow(
	ctx context.Context, muster string, services int, period time.Duration,
) (traffic, cpu Result, err error) {
	err = withLaptop(ctx, testbed.Config{Muster: muster}, RoundTrip, func(l *laptop) error {
		if err := l.writeImage(ctx, "box", 1); err != nil {
			return err
		}
		if err := l.run(ctx, "image push box.tar"); err != nil {
			return err
		}
		if err := l.startProject(ctx, "shop", services); err != nil {
			return err
		}

		before, err := l.observe(ctx, period/2, nil)
		if err != nil {
			return err
		}
		during, err := l.observeFollower(ctx, services, period)
		if err != nil {
			return err
		}
		after, err := l.observe(ctx, period/2, nil)
		if err != nil {
			return err
		}

		percent := func(used time.Duration) float64 { return 100 * used.Seconds() / period.Seconds() }
		idle := before.nodesCPU + after.nodesCPU
		traffic.Samples = []float64{float64(during.Bytes()) / 1000 / period.Seconds()}
		traffic.note("%d requests in %v", len(during.Requests), period)
		cpu.Samples = []float64{percent(during.clientCPU + max(0, during.nodesCPU-idle))}
		cpu.note("the CLI uses %.2f%%, and the daemons %.2f%% instead of %.2f%%",
			percent(during.clientCPU), percent(during.nodesCPU), percent(idle))
		return nil
	})
	return traffic, cpu, err
}

// observeFollower starts `compose logs -f`, and observes it once it has printed each service's line.
func (l *laptop) observeFollower(ctx context.Context, services int, period time.Duration) (cost, error) {
	file := filepath.Join(l.dir, "followed")
	follower, err := testbed.StartProcess(l.hosts[0], l.command(ctx, "compose", "-f", "shop.yaml", "logs", "-f"), file)
	if err != nil {
		return cost{}, err
	}
	defer follower.Kill()

	err = testbed.Await(ctx, "a line of each service", func() bool {
		var printed counter
		text, _ := os.ReadFile(file) // an error ends in a timeout
		_, _ = printed.Write(text)
		return printed.lines >= services
	})
	if err != nil {
		return cost{}, err
	}
	c, err := l.observe(ctx, period, follower)
	if err == nil && !follower.Running() {
		err = errors.New("compose logs -f has exited")
	}
	return c, err
}

// observe lets the cluster settle, and then returns the cost of a period. The client may be nil.
func (l *laptop) observe(ctx context.Context, period time.Duration, client *testbed.Process) (c cost, err error) {
	clientCPU := func() time.Duration {
		if client == nil {
			return 0
		}
		return processCPUTime(client.PID())
	}
	if err := testbed.Pause(ctx, 3*time.Second); err != nil {
		return c, err
	}

	l.link.Reset()
	before := cost{clientCPU: clientCPU(), nodesCPU: l.cpuTime()}
	err = testbed.Pause(ctx, period)
	c.Traffic = l.link.Traffic()
	c.clientCPU = clientCPU() - before.clientCPU
	c.nodesCPU = l.cpuTime() - before.nodesCPU
	return c, err
}
