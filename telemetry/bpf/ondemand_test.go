package bpf

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"muster/telemetry"
)

func TestOnDemandLoadsOnceAndFallsBack(t *testing.T) {
	var log bytes.Buffer
	o, loads := NewOnDemand(slog.New(slog.NewTextHandler(&log, nil))), 0
	o.open = func(*slog.Logger) (*Source, error) {
		loads++
		return nil, ErrTooManyContainers
	}
	if samples, err := o.Read(); err != nil || len(samples) != 0 || loads != 0 {
		t.Errorf("Read() without containers = %v, %v after %d eBPF loads; want no samples, error or loads",
			samples, err, loads)
	}
	gone := telemetry.Container{ID: "gone", Cgroups: map[string]string{"": t.TempDir() + "/gone"}}
	if err := o.Add(gone); !errors.Is(err, telemetry.ErrCgroupGone) || loads != 1 {
		t.Errorf("Add() = %v after %d eBPF loads, want ErrVanished after 1", err, loads)
	}
	if name := o.Name(); name != "cgroup" || loads != 1 || strings.Count(log.String(), ErrTooManyContainers.Error()) != 1 {
		t.Errorf("Name() = %q after %d eBPF load attempts, want cgroup, 1 attempt and 1 logged warning; log: %s",
			name, loads, &log)
	}
}

func TestOnDemandUsesTheProgramsUnlessClosed(t *testing.T) {
	openOrSkip(t)
	used, unused := NewOnDemand(slog.New(slog.DiscardHandler)), NewOnDemand(slog.New(slog.DiscardHandler))
	if name := used.Name(); name != "ebpf" {
		t.Errorf("Name() = %q, want ebpf", name)
	}
	if err := errors.Join(used.Close(), unused.Close()); err != nil {
		t.Error(err)
	}
	if name := unused.Name(); name != "cgroup" {
		t.Errorf("Name() = %q for a closed source, want cgroup", name)
	}
}

func TestOpenFailsOnCrowdedMachine(t *testing.T) {
	openOrSkip(t) // load the first copy of the programs
	if s, err := open(nil, options{copies: 1}); !errors.Is(err, ErrTooManyContainers) {
		t.Errorf("open() with a limit of one copy = %v, %v; want ErrCrowded", s, err)
	}
}
