package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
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
	newRow := func(name, measurement, unit string, goal float64, notes ...string) row {
		return row{
			name: "rig/" + name, unit: unit, goal: goal, better: lower, root: true, timeout: 30 * time.Minute,
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				return run.outcome(ctx, m, measurement, notes)
			},
		}
	}
	return append([]row{
		newRow("join", "join/time", "s", 60, "join/"),
		newRow("restart", "restart/time", "s", 60, "restart/"),
		newRow("leader-killed", "leader-killed/time", "s", 15, "leader-killed/"),
		newRow("service", "service/time", "s", 30, "service/", "dns/"),
		newRow("ui-nodes", "reads/leader-ui-nodes", "ms", 500, "reads/"),
		newRow("leader-idle-cpu", "idle/leader-cpu", "%", 10, "idle/leader-", "idle/worker-", "idle/wire-"),
		newRow("leader-memory", "idle/leader-memory", "MB", 1000),
		newRow("voter-idle-cpu", "idle/voter-cpu", "%", 10, "idle/voter-"),
		{
			name: "rig/label-change", unit: "s", goal: 10, better: lower, root: true, timeout: 30 * time.Minute,
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				return labels.outcome(ctx, m, "label/agents-labeled", []string{"label/"})
			},
		},
		{
			name: "rig/pause", unit: "s", goal: 60, better: lower, root: true, timeout: 30 * time.Minute,
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				notes := []string{"pause/", "update/", "global/", "idle/leader-cpu", "leader-killed/"}
				o, err := pause.outcome(ctx, m, "pause/time", notes)
				return o, cmp.Or(err, pause.err) // the update after the pause must finish too
			},
		},
		{
			name: "rig/release", unit: "s", noGoal: true, better: lower, root: true, timeout: 30 * time.Minute,
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				o, err := release.outcome(ctx, m, "release/other-waves", []string{"release/"})
				return o, cmp.Or(err, release.err) // the rollback must finish too
			},
		},
	}, largeRigRows()...)
}

// largeRigRows returns the benchmarks with 5,000 workers. Two of them are ratios to a run with 250 workers.
func largeRigRows() []row {
	// The rollout comes last, because it overloads a machine with two cores.
	flags := []string{"-timeout", "10m", "-phases", "settings,settle,dns,idle,churn,leader-killed,service"}
	large, small := rigRun{nodes: 5000, flags: flags}, rigRun{nodes: 250, flags: flags}
	absolute := func(name, measurement string, goal float64, notes ...string) row {
		return row{
			name: "rig/5000-" + name, unit: "s", goal: goal, better: lower, root: true, timeout: time.Hour,
			measure: func(ctx context.Context, m *machine) (outcome, error) {
				return large.outcome(ctx, m, measurement, notes)
			},
		}
	}
	relative := func(name, measurement string) row {
		r := absolute(name, measurement, 1.3)
		r.unit = "×"
		r.measure = func(ctx context.Context, m *machine) (outcome, error) {
			return large.relativeTo(ctx, m, &small, measurement)
		}
		return r
	}
	return []row{
		absolute("join", "join/time", 180, "join/", "idle/"),
		absolute("leader-killed", "leader-killed/time", 20, "leader-killed/"),
		absolute("service", "service/time", 75, "service/"), // the rate of rig/service
		relative("worker-memory", "churn/worker-live-memory"),
		relative("worker-traffic", "churn/worker-traffic"),
	}
}

// rigRun is the result of running the rig. If a phase failed, it holds the measurements of the earlier phases.
type rigRun struct {
	nodes        int
	flags        []string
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
func (r *rigRun) relativeTo(ctx context.Context, m *machine, base *rigRun, name string) (outcome, error) {
	prefixes := []string{"churn/worker-"}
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
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", binary, "./deploy/bench/rig")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("build the rig: %w: %s", err, out)
	}
	cmd := exec.CommandContext(ctx, binary, "-muster", m.muster, "-nodes", strconv.Itoa(r.nodes), "-o", results)
	cmd.Args = append(cmd.Args, r.flags...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // lets the rig stop its cluster
	out, runErr := cmd.CombinedOutput()
	if runErr != nil {
		runErr = fmt.Errorf("the rig: %w: %s", runErr, out[max(0, len(out)-3000):])
	}
	text, err := os.ReadFile(results)
	if err == nil {
		err = json.Unmarshal(text, &r.measurements)
	}
	return errors.Join(runErr, err)
}
