package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/deploy/bench/plateau"
	"muster/deploy/testbed"
	"muster/node/client"
)

const (
	soakRounds    = 20
	soakRoundTime = 3 * time.Minute
	// soakCycles is the number of services and jobs in a round, unless the machine is too slow. In half of the rounds
	// they fill the histories that no setting shortens: 1,000 workloads' usage on each node, and 4,096 idle virtual IPs.
	soakCycles = 550
)

// compactedFiles grow and shrink too slowly for a trend, so each sample is compared with their limits, in MB. Only one
// snapshot counts in the trend, because the older one shows the first half's growth in the second half.
var compactedFiles = map[footprintGauge]float64{
	raftLogSize: maxRaftLog, daemonLogSize: 4.5, journalSize: 10, snapshotSize: 6,
}

// soakArgs shorten the retention, so that the histories fill in the first minutes. The long heartbeat keeps a busy machine
// from causing an election, which would reset the leader's memory.
var soakArgs = []string{
	"--gc-delay", "20s", "--disk-watch-interval", "5s", "--registry-max-agent-age", "1m", "--registry-gc-interval", "10s",
	"--max-completed-tasks-per-framework", "100", "--heartbeat", "5s",
}

// soakRow fails if anything on a node keeps growing during an hour of churn.
func soakRow() row {
	return row{
		name: "soak/growth", unit: "%", goal: 100 * plateau.Limit, better: lower, worst: true, root: true,
		timeout: 90 * time.Minute,
		measure: func(ctx context.Context, m *machine) (o outcome, err error) {
			run := soakRun{series: map[string][]float64{}, verbose: m.verbose}
			if err := withChurnCluster(ctx, m, soakArgs, func(c churnCluster) error {
				for round := range soakRounds {
					if err := run.runRound(ctx, c, round); err != nil {
						return fmt.Errorf("round %d: %w", round, err)
					}
				}
				return nil
			}); err != nil {
				return o, err
			}
			o, err = judgeGrowth(run.series)
			o.note("%d services and jobs and %d nodes came and went", run.cycles, soakRounds)
			return o, err
		},
	}
}

type soakRun struct {
	series  map[string][]float64 // by node and gauge, with one sample for each round
	cycles  int                  // services and jobs so far
	verbose bool
}

// runRound lets a node join and leave, cycles services and jobs, and samples the nodes at the end of the round.
func (r *soakRun) runRound(ctx context.Context, c churnCluster, round int) error {
	end := time.Now().Add(soakRoundTime - footprintSettle)
	if err := cycleNode(ctx, c, fmt.Sprintf("extra%02d", round)); err != nil {
		return err
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(24)
	for n := 0; n < soakCycles && time.Now().Before(end) && groupCtx.Err() == nil; n++ {
		cycle, name := cycleService, fmt.Sprintf("cycle%05d", r.cycles)
		if r.cycles++; n%4 == 0 {
			cycle = cycleJob
		}
		group.Go(func() error { return cycle(groupCtx, c, name) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if err := testbed.Pause(ctx, time.Until(end)); err != nil {
		return err
	}
	if err := r.sampleNodes(ctx, c); err != nil {
		return err
	}
	return saveChurnProfiles(c, fmt.Sprint("soak-", round))
}

// sampleNodes waits until the cluster is idle, and adds a sample to each series of each node.
func (r *soakRun) sampleNodes(ctx context.Context, c churnCluster) error {
	if _, err := measureFootprint(ctx, c); err != nil { // also fails if an election has reset the leader
		return err
	}
	for _, d := range c.Machines {
		sample, err := sampleNode(ctx, d)
		if err != nil {
			return fmt.Errorf("sample %s: %w", d.Name, err)
		}
		for name, value := range sample {
			r.series[d.Name+": "+name] = append(r.series[d.Name+": "+name], value)
		}
		if r.verbose {
			fmt.Fprintf(os.Stderr, "\n%s after %d cycles, %s: %v", time.Now().Format(time.TimeOnly), r.cycles, d.Name, sample)
		}
	}
	return nil
}

var (
	goroutineTotal = regexp.MustCompile(`goroutine profile: total (\d+)`)
	metricSeries   = regexp.MustCompile(`(?m)^[^#\n]`)
)

func sampleNode(ctx context.Context, d *testbed.Machine) (map[string]float64, error) {
	memory, memoryErr := statusMB(fmt.Sprintf("/proc/%d/status", d.PID()), "RssAnon")
	files, filesErr := os.ReadDir(fmt.Sprintf("/proc/%d/fd", d.PID()))
	disk := footprint{}
	if err := errors.Join(memoryErr, filesErr, disk.addDiskUsage(d.Dir)); err != nil {
		return nil, err
	}
	for gauge, limit := range compactedFiles {
		if disk[gauge] > limit {
			return nil, fmt.Errorf("%s is %.1f, expected at most %v", gauge, disk[gauge], limit)
		}
	}
	otherFiles := disk[otherDataSize] - disk[daemonLogSize] - disk[journalSize] + disk[sandboxSize] + disk[stateSize]
	api, err := d.Client(client.Config{})
	if err != nil {
		return nil, err
	}
	defer api.Close()
	metrics, metricsErr := downloadAll(ctx, api, "/metrics")
	system, systemErr := downloadAll(ctx, api.AgentOf(d.Name), "/muster/v1/diagnosis/system")
	if err := errors.Join(metricsErr, systemErr); err != nil {
		return nil, err
	}
	match := goroutineTotal.FindSubmatch(system)
	if match == nil {
		return nil, fmt.Errorf("the system report lacks the goroutines: %.200q", bytes.TrimSpace(system))
	}
	goroutines, err := strconv.ParseFloat(string(match[1]), 64)
	return map[string]float64{
		"private memory (MB)": memory, "goroutines": goroutines, "open files": float64(len(files)),
		"disk without logs (MB)": otherFiles, "metric series": float64(len(metricSeries.FindAllIndex(metrics, -1))),
	}, err
}

func downloadAll(ctx context.Context, api *client.Client, path string) ([]byte, error) {
	body, err := api.Download(ctx, path)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// judgeGrowth returns the growth of each series in percent, and an error for each one that exceeds the limit.
func judgeGrowth(series map[string][]float64) (o outcome, failures error) {
	for _, name := range slices.Sorted(maps.Keys(series)) {
		growth, err := plateau.Growth(series[name], 1)
		if err != nil {
			return o, fmt.Errorf("%s: %w", name, err)
		}
		var values []string
		for _, v := range series[name] {
			values = append(values, number(v))
		}
		text := fmt.Sprintf("%s: %+.1f%% in the second half of %s", name, 100*growth, strings.Join(values, ", "))
		if o.samples, o.notes = append(o.samples, max(0, 100*growth)), append(o.notes, text); growth > plateau.Limit {
			failures = errors.Join(failures, errors.New(text))
		}
	}
	return o, failures
}
