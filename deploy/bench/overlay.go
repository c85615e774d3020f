package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// overlay measures the virtual time until every node on a simulated network knows all others. It runs a test, because
// virtual time is available only in tests.
func overlay(nodes int) func(context.Context, *machine) (outcome, error) {
	return func(ctx context.Context, _ *machine) (o outcome, err error) {
		ctx, cancel := context.WithTimeout(ctx, rowTimeout)
		defer cancel()
		// Use an in-memory file system if possible. Every node saves its peers to disk every 2 s of virtual time, which
		// passes much faster than real time.
		within := "/dev/shm"
		if _, err := os.Stat(within); err != nil {
			within = ""
		}
		dir, err := os.MkdirTemp(within, "muster-bench-")
		if err != nil {
			return o, err
		}
		defer os.RemoveAll(dir)
		program := filepath.Join(dir, "sim.test")
		if out, err := exec.CommandContext(ctx, "go", "test", "-c", "-o", program, "./deploy/bench/sim").CombinedOutput(); err != nil {
			return o, fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
		}
		cmd := exec.CommandContext(ctx, program, "-test.run", "^TestOverlay$", "-test.timeout", "0", "-nodes", strconv.Itoa(nodes))
		cmd.Env = append(os.Environ(), "TMPDIR="+dir, "GOMEMLIMIT=9GiB")
		out, err := cmd.Output()
		if err != nil {
			return o, fmt.Errorf("%d nodes: %w: %s", nodes, err, bytes.TrimSpace(out))
		}
		var r struct{ Known, Record, Leader, Lost time.Duration } // the JSON result that TestOverlay prints
		if err := json.NewDecoder(bytes.NewReader(out)).Decode(&r); err != nil {
			return o, fmt.Errorf("%d nodes: %w: %s", nodes, err, bytes.TrimSpace(out))
		}
		used := cmd.ProcessState
		return outcome{samples: []float64{r.Known.Seconds()}, notes: []string{fmt.Sprintf(
			"a changed record reaches all nodes after %v, and a new leader after %v; the voters detect the loss of a tenth of the nodes after %v; the simulation used %.0f s of CPU and %.1f GB",
			r.Record, r.Leader, r.Lost, (used.UserTime() + used.SystemTime()).Seconds(), float64(used.SysUsage().(*syscall.Rusage).Maxrss)*1024/1e9,
		)}}, nil
	}
}
