package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/deploy/bench/leadersim"
	"muster/deploy/bench/sim"
)

// workloadResult is the result of one run of a workload. Times are in milliseconds.
type workloadResult struct {
	Samples []float64 // samples of the benchmark's main result
	Also    []figure
	Notes   []string // measurements that are not times
	Costs   []leadersim.Cost
	Load    leadersim.Load
	Peak    float64 // peak memory in MB
}

type figure struct {
	Name    string
	Samples []float64
}

// workloads holds the workloads of the scheduling core by name. Each run is a separate process that uses one CPU. This
// way, each run has its own peak memory, and the measured time includes garbage collection.
var workloads = map[string]func() (workloadResult, error){
	"decline-10k-1k":     func() (workloadResult, error) { return decline(sim.Decline{Agents: 10_000, Frameworks: 1000}) },
	"decline-20k-2k":     func() (workloadResult, error) { return decline(sim.Decline{Agents: 20_000, Frameworks: 2000}) },
	"decline-50k-6k":     func() (workloadResult, error) { return decline(sim.Decline{Agents: 50_000, Frameworks: 6000}) },
	"freed-to-offer-10k": func() (workloadResult, error) { return freed(sim.Decline{Agents: 10_000, Frameworks: 1000}, 1000) },
	"quota-3000-cycle": func() (workloadResult, error) {
		return quotas(func(r sim.QuotaReport) time.Duration { return r.FullCycle })
	},
	"quota-3000-add": func() (workloadResult, error) {
		return quotas(func(r sim.QuotaReport) time.Duration { return r.AddFrameworks })
	},
	"overload":          overloadWorkload,
	"multiframework":    multiFramework,
	"reregister-40k":    failover,
	"register-10k":      admission,
	"state-40k":         state,
	"read-interference": interference,
	"meshes-50":         func() (workloadResult, error) { return meshes(50) },
	"heartbeats-1k":     func() (workloadResult, error) { return heartbeats(1000) },
	"heartbeats-10k":    func() (workloadResult, error) { return heartbeats(10_000) },
	"page-first-paint":  func() (workloadResult, error) { return openLargeCluster(firstPaint) },
	"page-update":       func() (workloadResult, error) { return openLargeCluster(pageUpdate) },
	"services-1000":     func() (workloadResult, error) { return servicesAtSize(1000) },
}

// parallel lists the workloads that involve more than the scheduling core. They may use all CPUs.
var parallel = []string{"register-10k", "read-interference", "heartbeats-1k", "heartbeats-10k", "meshes-50", "page-first-paint", "page-update", "services-1000"}

// decline measures the allocation cycle that follows each round of declined offers. It then measures an extra round in
// which declined resources are offered again immediately.
func decline(w sim.Decline) (workloadResult, error) {
	report, err := w.Run()
	if err != nil {
		return workloadResult{}, err
	}
	var out workloadResult
	declines := figure{Name: "all declines"}
	for _, r := range report.Rounds {
		out.Samples = append(out.Samples, r.Cycle.Seconds()*1e3)
		declines.Samples = append(declines.Samples, r.Declines.Seconds()*1e3)
	}
	out.Peak, err = peakMemory() // read now to exclude the extra round below
	if err != nil {
		return workloadResult{}, err
	}
	again, err := w.Start()
	if err != nil {
		return workloadResult{}, err
	}
	whole, err := again.DeclineAll()
	if err != nil {
		return workloadResult{}, err
	}
	out.Also = []figure{
		{"adding frameworks", []float64{report.AddFrameworks.Seconds() * 1e3}},
		{"adding agents", []float64{report.AddAgents.Seconds() * 1e3}},
		declines,
		{"all declines, each followed by a new offer:", []float64{whole.Seconds() * 1e3}},
	}
	return out, nil
}

// quotas measures one part of the workload in which 3,000 roles have quotas.
func quotas(part func(sim.QuotaReport) time.Duration) (workloadResult, error) {
	r, err := sim.Quota{Small: 2500, Large: 500}.Run()
	if err != nil {
		return workloadResult{}, err
	}
	ms := func(d time.Duration) []float64 { return []float64{d.Seconds() * 1e3} }
	peak, err := peakMemory()
	return workloadResult{Samples: ms(part(r)), Peak: peak, Also: []figure{
		{"adding frameworks", ms(r.AddFrameworks)}, {"setting quotas", ms(r.SetQuotas)},
		{"cycle that satisfies all quotas:", ms(r.FullCycle)}, {"cycle with nothing to allocate:", ms(r.EmptyCycle)},
	}}, err
}

// multiFramework measures placements per second until all tasks run.
func multiFramework() (workloadResult, error) {
	r, err := sim.MultiFramework{}.Run()
	if err == nil && r.Tasks < r.Wanted {
		err = fmt.Errorf("only %d of %d tasks are running", r.Tasks, r.Wanted)
	}
	if err != nil {
		return workloadResult{}, err
	}
	peak, err := peakMemory()
	return workloadResult{Samples: []float64{float64(r.Tasks) / r.Total.Seconds()}, Peak: peak, Also: []figure{
		{"total:", []float64{r.Total.Seconds() * 1e3}}, {"allocation only:", []float64{r.Allocating.Seconds() * 1e3}},
	}}, err
}

// freed measures the time from freeing resources to their next offer, after a few rounds of declines.
func freed(w sim.Decline, events int) (workloadResult, error) {
	r, err := w.Start()
	if err != nil {
		return workloadResult{}, err
	}
	for range 3 {
		r.Decline()
		if _, err := r.Cycle(); err != nil {
			return workloadResult{}, err
		}
	}
	var out workloadResult
	for i := range events {
		d, err := r.FreeOne(i)
		if err != nil {
			return workloadResult{}, err
		}
		out.Samples = append(out.Samples, d.Seconds()*1e3)
	}
	out.Peak, err = peakMemory()
	return out, err
}

// workload returns a benchmark function that runs the named workload several times.
func workload(name string, runs int) func(context.Context, *machine) (outcome, error) {
	return func(ctx context.Context, _ *machine) (outcome, error) {
		var all outcome
		var peaks []float64
		var names, others []string
		also := map[string][]float64{}
		for range runs {
			t, err := startWorkload(ctx, name)
			if err != nil {
				return outcome{}, err
			}
			all.samples = append(all.samples, t.Samples...)
			peaks, others = append(peaks, t.Peak), append(others, t.Notes...)
			for _, f := range t.Also {
				if also[f.Name] == nil {
					names = append(names, f.Name)
				}
				also[f.Name] = append(also[f.Name], f.Samples...)
			}
		}
		notes := []string{"peak memory " + quantity(median(peaks), "MB")}
		for _, n := range names {
			notes = append(notes, n+" "+quantity(median(also[n]), "ms"))
		}
		if len(all.samples) >= 100 { // a workload with this many samples times single events, not whole rounds
			notes = append(notes, "99th percentile "+quantity(quantile(all.samples, 0.99), "ms"))
		}
		all.notes = []string{strings.Join(append(notes, others...), ", ")}
		return all, nil
	}
}

func startWorkload(ctx context.Context, name string) (workloadResult, error) {
	self, err := os.Executable()
	if err != nil {
		return workloadResult{}, err
	}
	var out, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, self, "-workload", name)
	if cmd.Env = os.Environ(); !slices.Contains(parallel, name) {
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1")
	}
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := cmd.Run(); err != nil {
		return workloadResult{}, fmt.Errorf("workload %s: %w: %s", name, err, strings.TrimSpace(stderr.String()))
	}
	var t workloadResult
	if err := json.Unmarshal(out.Bytes(), &t); err != nil {
		return workloadResult{}, fmt.Errorf("workload %s: %w", name, err)
	}
	return t, nil
}

// runWorkload runs one workload in the child process.
func runWorkload(name string) error {
	do := workloads[name]
	if do == nil {
		do = growthWorkloads()[name]
	}
	if do == nil {
		do = tenfoldWorkload(name)
	}
	if do == nil {
		do = simulationWorkload(name)
	}
	if do == nil {
		return fmt.Errorf("unknown workload %q", name)
	}
	runtime.LockOSThread()
	t, err := do()
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(t)
}

// peakMemory returns this process's peak resident memory in MB.
func peakMemory() (float64, error) { return statusMB("/proc/self/status", "VmHWM") }

// statusMB reads a value in KiB from a /proc file and converts it to MB. 1 MB is a million bytes, as in the reference
// results.
func statusMB(file, key string) (float64, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return 0, err
	}
	return parseMB(file, string(text), key)
}

// parseMB is like statusMB, given the file's text.
func parseMB(file, text, key string) (float64, error) {
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) >= 2 && f[0] == key+":" {
			kib, err := strconv.ParseFloat(f[1], 64)
			return kib * 1024 / 1e6, err
		}
	}
	return 0, fmt.Errorf("%s has no %s", file, key)
}
