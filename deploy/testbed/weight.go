package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/opencontainers/cgroups"
)

// PrioritizeCPU gives the containers below a cgroup CPU priority over everything else on this machine, so that
// unrelated processes do not distort measurements. The returned function undoes this. The cgroup exists only while it
// has containers, and every daemon resets its CPU weight on startup, so PrioritizeCPU keeps rewriting the weight.
func PrioritizeCPU(cgroup string) (restore func() error, err error) {
	root, file, most := cpuWeights()
	before, now := map[string]string{}, map[string]string{}
	for ; cgroup != "."; cgroup = filepath.Dir(cgroup) {
		path := filepath.Join(root, cgroup, file)
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("raise the containers' CPU weight: %w", err)
		}
		before[path], now[path] = string(text), most
	}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil && ctx.Err() == nil {
			err = weigh(now)
			select {
			case <-ctx.Done():
			case <-time.After(100 * time.Millisecond):
			}
		}
		ended <- err
	}()
	return func() error {
		stop()
		return errors.Join(<-ended, weigh(before))
	}, nil
}

// cpuWeights returns the root of the CPU controller, the name of its weight file, and the highest weight.
func cpuWeights() (root, file, most string) {
	if cgroups.IsCgroup2UnifiedMode() {
		return "/sys/fs/cgroup", "cpu.weight", "10000"
	}
	return "/sys/fs/cgroup/cpu", "cpu.shares", "262144"
}

// PrioritizeProcess gives a process the same CPU weight as PrioritizeCPU gives to containers, which would otherwise
// starve it. The process must start no lasting children until restore is called.
func PrioritizeProcess(pid int) (restore func() error, err error) {
	paths, err := cgroups.ParseCgroupFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if err != nil {
		return nil, err
	}
	root, file, most := cpuWeights()
	home := filepath.Join(root, cmp.Or(paths["cpu"], paths[""]))
	dir, err := os.MkdirTemp(root, "prioritized")
	if err != nil {
		return nil, err
	}
	restore = func() error { return errors.Join(cgroups.WriteCgroupProc(home, pid), os.Remove(dir)) }
	if err := errors.Join(cgroups.WriteFile(dir, file, most), cgroups.WriteCgroupProc(dir, pid)); err != nil {
		return nil, errors.Join(err, restore())
	}
	return restore, nil
}

// weigh writes CPU weights to cgroup files. It skips a cgroup that no longer exists because its last container was
// removed.
func weigh(files map[string]string) error {
	for path, text := range files {
		err := os.WriteFile(path, []byte(text), 0)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENODEV) {
			return fmt.Errorf("set the containers' CPU weight: %w", err)
		}
	}
	return nil
}
