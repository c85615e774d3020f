package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// rigNodes is the number of workers in most benchmarks named rig/*.
const rigNodes = 2000

// rigRows returns the benchmarks whose results come from one shared run of deploy/bench/rig. deploy/bench/rig/DESIGN.md
// defines what is timed.
func rigRows() []row {
	run, labels := rigRun{nodes: rigNodes}, rigRun{nodes: 500, flags: []string{"-phases", "settle,label"}}
	pause := rigRun{nodes: 500, flags: []string{
		"-services", "1", "-phases", "settle,idle,service,global,pause,update,leader-killed",
	}}
	release := rigRun{nodes: 200, flags: []string{"-site-size", "1", "-phases", "release", "-timeout", "20m"}}
	return slices.Concat([]row{
		run.newRow("join", "join/time", "s", 60, "join/"),
		run.newRow("restart", "restart/time", "s", 60, "restart/"),
		run.newRow("leader-killed", "leader-killed/time", "s", 15, "leader-killed/"),
		run.newRow("service", "service/time", "s", 30, "service/", "dns/"),
		run.newRow("ui-nodes", "reads/leader-ui-nodes", "ms", 500, "reads/"),
		run.newRow("leader-idle-cpu", "idle/leader-cpu", "%", 10, "idle/leader-", "idle/worker-", "idle/wire-"),
		run.newRow("leader-memory", "idle/leader-memory", "MB", 1000),
		run.newRow("voter-idle-cpu", "idle/voter-cpu", "%", 10, "idle/voter-"),
		labels.newRow("label-change", "label/agents-labeled", "s", 10, "label/"),
		{
			name: "rig/pause", unit: "s", goal: 60, better: lower, root: true, timeout: rigTimeout,
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				notes := []string{"pause/", "update/", "global/", "idle/leader-cpu", "leader-killed/"}
				o, err := pause.outcome(ctx, m, "pause/time", notes)
				return o, cmp.Or(err, pause.err) // the update after the pause must finish too
			},
		},
		{
			name: "rig/release", unit: "s", noGoal: true, better: lower, root: true, timeout: rigTimeout,
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				o, err := release.outcome(ctx, m, "release/other-waves", []string{"release/"})
				return o, cmp.Or(err, release.err) // the rollback must finish too
			},
		},
	}, largeRigRows(), rigCostRows(), rigLoadRows())
}

// largeRigRows returns the benchmarks with 5,000 workers. Two of them are ratios to a run with 250 workers.
func largeRigRows() []row {
	// The rollout comes last, because it overloads a machine with two cores.
	flags := []string{"-timeout", "10m", "-phases", "settings,settle,dns,idle,churn,leader-killed,service"}
	large, small := rigRun{nodes: 5000, flags: flags}, rigRun{nodes: 250, flags: flags}
	return []row{
		large.newRow("5000-join", "join/time", "s", 180, "join/", "idle/"),
		large.newRow("5000-leader-killed", "leader-killed/time", "s", 20, "leader-killed/"),
		large.newRow("5000-service", "service/time", "s", 75, "service/"), // the rate of rig/service
		large.newRatioRow("5000-worker-memory", "churn/worker-live-memory", &small, 1.3, "churn/worker-"),
		large.newRatioRow("5000-worker-traffic", "churn/worker-traffic", &small, 1.3, "churn/worker-"),
	}
}

// rigRun is the result of running the rig. If a phase failed, it holds the measurements of the earlier phases.
type rigRun struct {
	nodes        int
	flags        []string
	profiles     string // if set, the voters are built for profiling, and their profiles go to bin/profiles/NAME
	done         bool
	err          error
	measurements []struct {
		Name, Unit string
		Value      float64
	}
}

// outcome returns one of the rig's measurements. The first call runs the rig. Other measurements are added as a note if
// their names start with one of the prefixes.
func (r *rigRun) outcome(ctx context.Context, m *machine, name string, prefixes []string) (o outcome, err error) {
	if !r.done {
		r.done, r.err = true, r.run(ctx, m)
	}
	notes := []string{fmt.Sprintf("%d workers", r.nodes)}
	for _, v := range r.measurements {
		if v.Name == name {
			o.samples = []float64{v.Value}
		} else if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(v.Name, p) }) {
			notes = append(notes, strings.TrimSpace(v.Name+" "+quantity(v.Value, v.Unit)))
		}
	}
	if o.samples == nil {
		return o, cmp.Or(r.err, fmt.Errorf("the rig did not measure %s", name))
	}
	o.notes = []string{strings.Join(notes, "; ")}
	return o, nil
}

// relativeTo returns the ratio of a measurement to the same one in another run.
func (r *rigRun) relativeTo(
	ctx context.Context, m *machine, base *rigRun, name string, prefixes []string,
) (outcome, error) {
	divisor, err := base.outcome(ctx, m, name, prefixes)
	if err != nil {
		return outcome{}, err
	}
	o, err := r.outcome(ctx, m, name, prefixes)
	if err != nil {
		return outcome{}, err
	}
	values := fmt.Sprintf("%s: %.4g against %.4g", name, o.samples[0], divisor.samples[0])
	o.samples[0] /= divisor.samples[0]
	o.notes = slices.Concat([]string{values}, o.notes, divisor.notes)
	return o, nil
}

func (r *rigRun) run(ctx context.Context, m *machine) (err error) {
	if _, err := os.Stat(m.muster); err != nil {
		return cannot("muster is not built: run make build (%v)", err)
	}
	dir, err := os.MkdirTemp("", "muster-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	binary, results := filepath.Join(dir, "rig"), filepath.Join(dir, "rig.json")
	if err := buildGo(ctx, binary, "./deploy/bench/rig"); err != nil {
		return err
	}
	args := append([]string{"-nodes", strconv.Itoa(r.nodes), "-o", results}, r.flags...)
	muster := m.muster
	if r.profiles != "" {
		muster = filepath.Join(dir, "muster")
		if err := buildGo(ctx, muster, "-tags", "profiling", "./cmd/muster"); err != nil {
			return err
		}
		args = append(args, "-profiles", filepath.Join("bin", "profiles", r.profiles))
	}

	cmd := exec.CommandContext(ctx, binary, append(args, "-muster", muster)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // lets the rig stop its cluster
	var progress bytes.Buffer
	cmd.Stderr = &progress
	if m.verbose {
		cmd.Stderr = io.MultiWriter(&progress, os.Stderr)
	}
	// A run is long and may be interrupted, so each measurement is printed immediately.
	cmd.Stdout = os.Stderr
	fmt.Fprintf(os.Stderr, "\nrig -nodes %d %s\n", r.nodes, strings.Join(r.flags, " "))
	runErr := cmd.Run()
	if runErr != nil {
		runErr = fmt.Errorf("the rig: %w: %s", runErr, progress.Bytes()[max(0, progress.Len()-1000):])
	}

	text, err := os.ReadFile(results)
	if err == nil {
		err = json.Unmarshal(text, &r.measurements)
	}
	return errors.Join(runErr, err)
}

func buildGo(ctx context.Context, binary string, args ...string) error {
	build := exec.CommandContext(ctx, "go", append([]string{"build", "-trimpath", "-o", binary}, args...)...)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w: %s", filepath.Base(binary), err, out)
	}
	return nil
}
