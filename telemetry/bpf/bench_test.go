package bpf

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"muster/telemetry"
)

// addEmptyContainers creates n empty cgroups in the cgroup2 tree and adds them to s.
func addEmptyContainers(b *testing.B, s *Source, n int) {
	b.Helper()
	parent := filepath.Join(s.tree.mount, "muster", fmt.Sprintf("bench-bpf-%d", os.Getpid()))
	if err := os.MkdirAll(parent, 0o755); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := os.Remove(parent); err != nil {
			b.Error(err)
		}
		_ = os.Remove(filepath.Dir(parent)) // succeeds only if no other test is using the cgroup
	})
	for i := range n {
		id := strconv.Itoa(i)
		dir := filepath.Join(parent, id)
		if err := os.Mkdir(dir, 0o755); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { os.Remove(dir) })
		add(b, s, telemetry.Container{ID: id, Cgroups: map[string]string{"": dir}})
	}
}

// BenchmarkCounters measures reading the eBPF counters of all containers.
func BenchmarkCounters(b *testing.B) {
	for _, n := range []int{100, 1000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			s := openOrSkip(b)
			addEmptyContainers(b, s, n)
			b.ReportAllocs()
			for b.Loop() {
				if err := s.counters.flush(); err != nil {
					b.Fatal(err)
				}
				for _, c := range s.all {
					if _, err := s.counters.sum(c.place); err != nil || c.place == 0 {
						b.Fatal(c.place, err)
					}
				}
			}
		})
	}
}

// BenchmarkRead measures a complete Read, which reads as many cgroup files as the budget allows. The benchmark also
// reports CPU time, because CPU time is not affected by other load on the machine.
func BenchmarkRead(b *testing.B) {
	for _, n := range []int{10, 100, 1000} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			s := openOrSkip(b)
			addEmptyContainers(b, s, n)
			began := cpuTime(b)
			for b.Loop() {
				if got, err := s.Read(); err != nil || len(got) != n {
					b.Fatal(len(got), err)
				}
			}
			b.ReportMetric(float64(cpuTime(b)-began)/float64(b.N)/1e6, "cpu-ms/op")
		})
	}
}

func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkSwitch measures the overhead that the eBPF program adds to a context switch. Two threads pass a byte back
// and forth on one CPU.
//
// The machine's speed varies over time, so the benchmark alternates short runs with and without the program. It reports
// the median difference between consecutive runs.
func BenchmarkSwitch(b *testing.B) {
	s := openOrSkip(b)
	box := newTestCgroup(b, "switch")
	add(b, s, box.Container)
	const switchLink = 1 // index in links; the switch program is attached after the egress program
	program, err := programOf(s.p.links[switchLink])
	if err != nil {
		b.Fatal(err)
	}
	defer program.Close()
	p := box.start("time 300")
	defer p.done()
	measure := func() float64 {
		ns, err := strconv.ParseFloat(p.begin().line(), 64)
		if err != nil {
			b.Fatal(err)
		}
		return ns
	}
	var off, added []float64
	for b.Loop() {
		with := measure()
		if err := s.p.links[switchLink].Close(); err != nil {
			b.Fatal(err)
		}
		off = append(off, measure())
		added = append(added, with-off[len(off)-1])
		if s.p.links[switchLink], err = tracing(program); err != nil {
			b.Fatal(err)
		}
	}
	slices.Sort(off)
	slices.Sort(added)
	b.ReportMetric(off[len(off)/2], "ns/switch-off")
	b.ReportMetric(added[len(added)/2], "ns/switch-added")
}

func programOf(l link.Link) (*ebpf.Program, error) {
	info, err := l.Info()
	if err != nil {
		return nil, err
	}
	return ebpf.NewProgramFromID(info.Program)
}
