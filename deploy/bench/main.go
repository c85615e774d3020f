package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"muster/deploy/bench/fleet"
	"muster/deploy/release"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case "fleet":
			return fleet.Command(ctx, os.Args[2:])
		case fleet.ChildArg:
			return fleet.Child(ctx)
		}
	}
	verbose := flag.Bool("v", false, "print progress while the fleet and rig benchmarks run")
	out := flag.String("o", "bench.json", "write the results to this JSON file")
	muster := flag.String("muster", "bin/muster", "path of the muster binary to measure")
	against := flag.String("against", "", "compare with an earlier release: a commit, a muster binary, or \"last\"")
	musterOnly := flag.Bool("muster-only", false, "skip Nomad and Swarm on one node, and print no table (internal)")
	child := flag.String("workload", "", "run one workload and print its result (internal)")
	far := flag.Int("attend", 0, "simulate this many agents for a workload's leader (internal)")
	flag.Usage = help
	flag.Parse()
	if *child != "" {
		return runWorkload(*child)
	}
	if *far > 0 {
		return attend(*far)
	}
	patterns := strings.Fields(strings.Join(flag.Args(), " "))
	if *against != "" && len(patterns) == 0 {
		patterns = []string{release.Benchmarks}
	}
	chosen, err := choose(rows(), patterns)
	if err != nil {
		return err
	}
	program, err := filepath.Abs(*muster)
	if err != nil {
		return err
	}
	m := &machine{muster: program, chosen: chosen, verbose: *verbose, musterOnly: *musterOnly}
	m.simulations = map[simulation]simulationResult{}
	fmt.Fprintln(os.Stderr, m.describe())
	if *against != "" {
		return compareWithRelease(ctx, m, *against)
	}
	results := measureAll(ctx, m, chosen)
	if len(results) == 0 {
		return context.Cause(ctx) // interrupted before anything was measured
	}
	if !m.musterOnly { // the goals and ratios depend on the other systems
		printTable(os.Stdout, results)
	}
	if err := writeJSON(*out, results); err != nil {
		return err
	}
	if n := failures(results); n > 0 {
		return fmt.Errorf("%d of %d rows failed", n, len(results))
	}
	return context.Cause(ctx)
}

func help() {
	fmt.Fprintln(flag.CommandLine.Output(), "usage: bench fleet [flags] [PHASE…] runs one scenario; see bench fleet -h")
	fmt.Fprintln(flag.CommandLine.Output(), "usage: bench [flags] [PATTERN…], such as 'decide/*'; the rows are:")
	for _, r := range rows() {
		fmt.Fprintln(flag.CommandLine.Output(), "  "+r.name)
	}
	flag.PrintDefaults()
}

// choose returns the benchmarks that match any of the patterns, or all benchmarks if there are no patterns. One
// argument may contain several patterns, because make passes them all in a single argument.
func choose(all []row, args []string) ([]row, error) {
	patterns := strings.Fields(strings.Join(args, " "))
	if len(patterns) == 0 {
		return all, nil
	}
	used := map[string]bool{}
	var out []row
	for _, r := range all {
		fits := false
		for _, p := range patterns {
			ok, err := path.Match(p, r.name)
			if err != nil {
				return nil, fmt.Errorf("pattern %q: %w", p, err)
			}
			if ok {
				fits, used[p] = true, true
			}
		}
		if fits {
			out = append(out, r)
		}
	}
	for _, p := range patterns {
		if !used[p] {
			return nil, fmt.Errorf("no row matches %q", p)
		}
	}
	return out, nil
}

// measureAll runs the benchmarks one at a time, so that they do not interfere. It stops when ctx is done.
func measureAll(ctx context.Context, m *machine, chosen []row) []result {
	var out []result
	for _, r := range chosen {
		if ctx.Err() != nil {
			break
		}
		start := time.Now()
		fmt.Fprintf(os.Stderr, "%-28s ", r.name)
		res := measureOne(ctx, m, r)
		switch {
		case ctx.Err() != nil:
			fmt.Fprintln(os.Stderr, "interrupted")
			return out
		case errors.Is(res.err, errCannot):
			fmt.Fprintln(os.Stderr, "left out:", res.err)
		case res.err != nil:
			fmt.Fprintln(os.Stderr, "FAILED:", res.err)
		default:
			fmt.Fprintf(os.Stderr, "%s (measured in %.0f s)\n", quantity(res.value, r.unit), time.Since(start).Seconds())
		}
		out = append(out, res)
	}
	return out
}

func measureOne(ctx context.Context, m *machine, r row) result {
	if r.root && os.Geteuid() != 0 {
		return result{row: r, err: cannot("needs root, for containers or eBPF")}
	}
	timeout := cmp.Or(r.timeout, rowTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
	defer cancel()
	o, err := r.measure(ctx, m)
	if err == nil && len(o.samples) == 0 {
		err = errors.New("nothing was measured")
	}
	if err != nil {
		return result{row: r, err: err}
	}
	value := median(o.samples)
	if r.worst {
		value = extreme(o.samples, r.better)
	}
	low, high := bounds(o.samples)
	return result{row: r.withLocalReference(o.reference), value: value, low: low, high: high, runs: len(o.samples), notes: o.notes,
		missed: o.missed}
}

// rowTimeout is the default timeout for one benchmark. It is long enough for a busy machine.
const rowTimeout = 10 * time.Minute

// errCannot means that a benchmark cannot run on this machine or as this user.
var errCannot = errors.New("cannot be measured here")

func cannot(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errCannot, fmt.Sprintf(format, args...))
}

// machine holds the binary under test, and the measurements that several benchmarks share.
type machine struct {
	muster  string
	idle    *idleUse // measured once and shared by all benchmarks of an idle cluster
	fleets  map[fleetCluster]fleetRun
	chosen  []row
	verbose bool

	musterOnly  bool               // do not measure other systems
	networkIdle *networkIdleUse    // measured once for the network/idle-* rows
	transfers   map[string]outcome // measured once for the run/transfer-* rows
	simulations map[simulation]simulationResult
}

// describe returns the properties of this machine that affect the results.
func (m *machine) describe() string {
	var uts syscall.Utsname
	release := ""
	if syscall.Uname(&uts) == nil {
		for _, c := range uts.Release {
			if c != 0 {
				release += string(rune(c))
			}
		}
	}
	cpus := runtime.NumCPU()
	text := fmt.Sprintf("Linux %s %s, %d CPUs, %s", release, runtime.GOARCH, cpus, runtime.Version())
	var load float64
	raw, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return text
	}
	if _, err := fmt.Sscan(string(raw), &load); err != nil {
		return text
	}
	text += fmt.Sprintf(", load %.1f", load)
	if load > float64(cpus)/2 {
		text += ": the machine is busy, so these results are only approximate"
	}
	return text
}
