package runc_test

import (
	"syscall"
	"testing"
	"time"

	"muster/isolate"
	"muster/isolate/runc"
)

// BenchmarkContainer creates, runs and destroys a container. cpu-ms is the CPU time of all processes, and start-ms the
// time until the command runs.
func BenchmarkContainer(b *testing.B) {
	w := newBench(b)
	w.cycle(b, func() isolate.Spec { return w.shell("exit 0") })
}

// BenchmarkDebugContainer measures the cost of running a command inside an existing container.
func BenchmarkDebugContainer(b *testing.B) {
	w := newBench(b)
	parent := w.shell("exec sleep 1000")
	w.start(parent)
	w.cycle(b, func() isolate.Spec {
		spec := w.debug(parent, "exit 0")
		spec.Sandbox = ""
		return spec
	})
}

// cycle starts and destroys containers.
func (w *bench) cycle(b *testing.B, next func() isolate.Spec) {
	d, err := runc.New(w.cfg, nil)
	if err != nil {
		b.Fatal(err)
	}
	var starting time.Duration
	before := used(b)
	for b.Loop() {
		spec := next()
		begin := time.Now()
		if _, err := d.Start(b.Context(), spec); err != nil {
			b.Fatal(err)
		}
		starting += time.Since(begin)
		if _, err := d.Wait(b.Context(), spec.ID); err != nil {
			b.Fatal(err)
		}
		if err := d.Destroy(b.Context(), spec.ID); err != nil {
			b.Fatal(err)
		}
	}
	if err := d.Close(); err != nil { // stop the starter process; CPU time is counted only for reaped children
		b.Fatal(err)
	}
	n := time.Duration(b.N)
	b.ReportMetric(float64((used(b)-before)/n)/1e6, "cpu-ms/op")
	b.ReportMetric(float64(starting/n)/1e6, "start-ms/op")
}

// used returns the CPU time of this process and its reaped children.
func used(b *testing.B) time.Duration {
	var total time.Duration
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var u syscall.Rusage
		if err := syscall.Getrusage(who, &u); err != nil {
			b.Fatal(err)
		}
		total += time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	return total
}
