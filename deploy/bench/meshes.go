package main

import (
	"context"
	"fmt"
	"os"
	"syscall"
	"time"

	"muster/deploy/bench/sim"
)

// meshes runs the peer-to-peer layer of many nodes in one process. It measures the seconds until every node knows all
// others, and the cost per node.
func meshes(nodes int) (workloadResult, error) {
	if err := manyFiles(); err != nil {
		return workloadResult{}, err
	}
	dir, err := os.MkdirTemp("", "muster-bench-")
	if err != nil {
		return workloadResult{}, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(context.Background(), rowTimeout)
	defer cancel()
	var used []time.Duration
	var resident float64
	var failed error
	report, err := sim.Meshes{Nodes: nodes, Dir: dir}.Run(ctx, func() {
		now, err := ownCPU()
		if err == nil {
			resident, err = statusMB("/proc/self/status", "VmRSS")
		}
		if used = append(used, now); err != nil {
			failed = err
		}
	})
	if err == nil {
		err = failed
	}
	if err != nil {
		return workloadResult{}, err
	}
	n, minutes := float64(nodes), report.IdleDuration.Minutes()
	out := workloadResult{Samples: []float64{report.All.Seconds()}, Also: []figure{
		{"the same, counted from the last node's start:", []float64{report.Last.Seconds() * 1e3}},
		{"a changed node record reaches all nodes after", []float64{report.Propagation.Seconds() * 1e3}},
		{fmt.Sprintf("(RSS of %s MB per node) CPU time per node and second:", number(resident/n)), []float64{(used[1] - used[0]).Seconds() * 1e3 / report.IdleDuration.Seconds() / n}},
	}}
	for _, t := range report.Sent {
		if t.Sent > 0 {
			out.Also = append(out.Also, figure{fmt.Sprintf("(%s: %s kB and %s messages per node and minute) measured over", t.Protocol,
				number(float64(t.Sent)/1e3/n/minutes), number(float64(t.SentMessages)/n/minutes)), []float64{report.IdleDuration.Seconds() * 1e3}})
		}
	}
	out.Peak, err = peakMemory()
	return out, err
}

// manyFiles raises the open-file limit as far as possible, because each in-process connection uses two descriptors.
func manyFiles() error {
	l := syscall.Rlimit{Cur: 1 << 20, Max: 1 << 20}
	if syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l) == nil {
		return nil
	}
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return err
	}
	l.Cur = l.Max
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &l)
}
