//go:build sharing

package sharing

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/deploy/testbed"
)

// BenchmarkSharing runs each schedule in both layouts. With -count, the cluster is reused, and the layout that goes
// first alternates.
func BenchmarkSharing(b *testing.B) {
	c := startCluster(b)
	servers := c.connect()
	layouts := [2]layout{static, shared}
	for _, schedule := range schedules {
		b.Run(schedule.name, func(b *testing.B) {
			for _, l := range layouts {
				for name, value := range (cluster{c.Cluster, b, c.ctx}).run(l, schedule.jobs, servers) {
					b.ReportMetric(value, string(l)+"-"+name)
				}
			}
			layouts[0], layouts[1] = layouts[1], layouts[0]
		})
	}
}

// connect returns a request to each server, by name. Real clients have their own machines, so this process gets
// priority over the simulated ones.
func (c cluster) connect() map[string]request {
	restore, err := testbed.PrioritizeProcess(os.Getpid())
	c.check(err)
	c.b.Cleanup(func() { c.check(restore()) })
	servers := map[string]request{"kafka": c.kafkaRequest(), "web": c.webRequest()}
	for _, send := range servers {
		c.check(send.warmUp(c.ctx))
	}
	return servers
}

// run returns the time from each job's submission to its result, and each server's latency until the last result.
func (c cluster) run(l layout, jobs []submission, servers map[string]request) map[string]float64 {
	c.awaitOneInstance("/etl/nodemanager") // the previous run's workers must be gone
	c.setLayout(l)
	type metric struct {
		name  string
		value float64
	}
	results, finished := make(chan metric, len(jobs)+len(servers)), make(chan struct{})
	var teams, clients errgroup.Group
	for name, send := range servers {
		clients.Go(func() error {
			p99, err := send.measureP99(c.ctx, finished)
			results <- metric{name + "-ms", p99.Seconds() * 1000}
			return err
		})
	}
	for _, s := range jobs {
		teams.Go(func() error {
			took, err := c.submit(s)
			_, name, _ := strings.Cut(s.job, ".")
			results <- metric{name + "-s", took.Seconds()}
			return err
		})
	}
	jobErr := teams.Wait()
	close(finished)
	c.check(clients.Wait())
	c.check(jobErr)
	close(results)
	metrics := map[string]float64{}
	for m := range results {
		metrics[m.name] = m.value
	}
	return metrics
}

func (c cluster) submit(s submission) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Minute)
	defer cancel()
	if err := testbed.Pause(ctx, s.after); err != nil {
		return 0, err
	}
	began := time.Now()
	out, err := c.Muster(ctx, "job", "start", s.job, "--follow", "ARGS="+s.args)
	if err == nil && !strings.Contains(out, s.result) {
		err = fmt.Errorf("%s did not print %q:\n%s", s.job, s.result, out)
	}
	return time.Since(began), err
}
