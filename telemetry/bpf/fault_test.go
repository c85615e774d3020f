package bpf

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/telemetry"
)

// Open only warns if the kernel rejects an optional program. The VM runs this test on the oldest supported kernel.
func TestProgramsLoadWithoutWarnings(t *testing.T) {
	openOrSkip(t)
	var log bytes.Buffer
	s, err := Open(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil || log.Len() > 0 {
		t.Errorf("got the error %v and the warnings:\n%s", err, &log)
	}
}

// The test makes each eBPF program fail to load in turn. The other programs must keep working, except that Open must
// fail if a required program is missing.
func TestLoadFailureDisablesOnlyItsMetric(t *testing.T) {
	openOrSkip(t)
	for _, c := range []struct{ program, warns string }{
		{usageProgFlush, "usage of running tasks will be reported with a delay"},
		{usageProgSchedMigrateTask, "CPU waits that end on another CPU are not attributed"},
		{usageProgMarkVictim, ""}, // no warning, because cgroup files report OOM kills
		{usageProgIngress, "network traffic is not measured"},
		{usageProgEgress, "network traffic is not measured"},
	} {
		t.Run(c.program, func(t *testing.T) {
			var log bytes.Buffer
			s, err := open(slog.New(slog.NewTextHandler(&log, nil)), options{failProgram: c.program})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			b := newTestCgroup(t, "refused-"+c.program)
			add(t, s, b.Container)
			p := b.start("spin 50")
			p.begin().line()
			got := mustReadOne(t, s, b.ID)
			p.done()
			if got.CPU < 50*time.Millisecond || got.Switches == 0 {
				t.Errorf("got CPU time %v and %d context switches, want at least 50ms and 1", got.CPU, got.Switches)
			}
			if n := strings.Count(log.String(), "level=WARN"); c.warns == "" && n != 0 || c.warns != "" && (n != 1 || !strings.Contains(log.String(), c.warns)) {
				t.Errorf("want one warning %q, got:\n%s", c.warns, log.String())
			}
		})
	}
	for _, program := range []string{usageProgSchedSwitch, usageProgLevel} {
		if s, err := open(nil, options{failProgram: program}); !errors.Is(err, syscall.EPERM) || !strings.Contains(err.Error(), program) {
			t.Errorf("without %s: %v, %v", program, s, err)
		}
	}
}

// Containers that do not fit in the eBPF map must be measured from their cgroup files. A single warning must be logged,
// regardless of the number of such containers.
func TestFullMapMeasuresFromFiles(t *testing.T) {
	openOrSkip(t)
	var log bytes.Buffer
	s, err := open(slog.New(slog.NewTextHandler(&log, nil)), options{places: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var boxes []*testCgroup
	for i := range 3 {
		b := newTestCgroup(t, fmt.Sprintf("full-%d", i))
		boxes = append(boxes, b)
		add(t, s, b.Container)
		p := b.start("spin 50")
		p.begin().line()
		p.done()
	}
	all, err := s.Read()
	if err != nil {
		t.Fatal(err)
	}
	pulses, err := s.ReadCounters([]string{"full-0", "full-1", "full-2", "nosuch"})
	if err != nil || len(pulses) != 3 {
		t.Fatalf("%d pulses, %v", len(pulses), err)
	}
	for i, b := range boxes {
		got := mustReadOne(t, s, b.ID)
		if all[b.ID].CPU < 50*time.Millisecond || got.CPU < 50*time.Millisecond || pulses[b.ID].CPU < 50*time.Millisecond {
			t.Errorf("container %d: got CPU times %v, %v and %v, want at least 50ms each",
				i, all[b.ID].CPU, got.CPU, pulses[b.ID].CPU)
		}
		if counted := got.Switches > 0; counted != (i == 0) {
			t.Errorf("container %d: measured by eBPF = %v, want true only for container 0", i, counted)
		}
	}
	if n := strings.Count(log.String(), "level=WARN"); n != 1 {
		t.Errorf("%d warnings:\n%s", n, log.String())
	}
	for _, b := range boxes {
		s.Remove(b.ID)
	}
	add(t, s, boxes[2].Container) // the eBPF map has a free slot again
	if s.all["full-2"].place == 0 {
		t.Error("the eBPF map slot of a removed container was not reused")
	}
}

// A container is omitted if its cgroup is removed before or during a read.
func TestVanishedCgroupIsLeftOutOfEveryReading(t *testing.T) {
	s := openOrSkip(t)
	stays, goes := newTestCgroup(t, "stays"), newTestCgroup(t, "goes")
	add(t, s, stays.Container)
	add(t, s, goes.Container)
	for _, dir := range goes.Cgroups {
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
	}
	all, err := s.Read()
	if _, still := all["goes"]; err != nil || still || len(all) != 1 {
		t.Fatalf("%v, %v", all, err)
	}
	pulses, err := s.ReadCounters([]string{"stays", "goes"})
	if _, there := pulses["stays"]; err != nil || !there {
		t.Fatalf("%v, %v", pulses, err)
	}
	if err := s.Add(goes.Container); !errors.Is(err, telemetry.ErrCgroupGone) {
		t.Fatalf("added: %v", err)
	}
}

// While the process is out of file descriptors, a container must be omitted from the results instead of being reported
// with zero memory usage. The container must be measured again afterward.
func TestDescriptorExhaustionIsNotZeroUsage(t *testing.T) {
	s := openOrSkip(t)
	early, late := newTestCgroup(t, "early"), newTestCgroup(t, "late")
	add(t, s, early.Container)
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 0, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	added := s.Add(late.Container)
	all, err := s.Read()
	_, ok := s.ReadOne("late")
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if added != nil || err != nil || len(all) != 0 || ok {
		t.Errorf("without file descriptors: Add() = %v and reads = %v, %v, %v; want no errors and no samples",
			added, all, err, ok)
	}
	if all, err := s.Read(); err != nil || len(all) != 2 {
		t.Errorf("then: %v, %v", all, err)
	}
}
