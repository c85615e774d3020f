//go:build sharing

package sharing

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/opencontainers/cgroups"

	"muster/deploy/e2e/kubernetes/fixture"
)

// A machine offers four CPUs for each real core, because the requests of all four systems would not fit in two.
type machine struct {
	name, pool string
	resources  string
	core       string
	halved     bool // it gets half of its core
}

var machines = []machine{
	{"node1", "servers", "cpus:4;mem:8192;disk:16384", "1", false},
	{"node2", "spark", "cpus:2;mem:4096;disk:16384", "0", true},
	{"node3", "hadoop", "cpus:2;mem:4096;disk:16384", "0", true},
}

func (m machine) cgroup() string { return fmt.Sprintf("muster-sharing-%d-%s", os.Getpid(), m.name) }

func (m machine) daemonArgs() []string {
	return []string{"--resources", m.resources, "--cpuset-cpus", m.core, "--cgroups-root", m.cgroup() + "/muster"}
}

// confine limits a machine's tasks and running processes to its part of a core.
func (m machine) confine(running *fixture.Machine) error {
	dir, limit := filepath.Join("/sys/fs/cgroup", m.cgroup()), [][2]string{{"cpu.max", "10000 20000"}}
	if !cgroups.IsCgroup2UnifiedMode() {
		dir = filepath.Join("/sys/fs/cgroup/cpu", m.cgroup())
		limit = [][2]string{{"cpu.cfs_period_us", "20000"}, {"cpu.cfs_quota_us", "10000"}}
	}
	processes, err := running.Processes()
	err = errors.Join(err, os.MkdirAll(dir+"/system", 0o755))
	for pid := range processes {
		if out, pinErr := exec.Command("taskset", "-acp", m.core, strconv.Itoa(pid)).CombinedOutput(); pinErr != nil {
			err = errors.Join(err, fmt.Errorf("taskset: %w: %s", pinErr, out))
		}
		err = errors.Join(err, cgroups.WriteCgroupProc(dir+"/system", pid))
	}
	if m.halved {
		for _, setting := range limit {
			err = errors.Join(err, cgroups.WriteFile(dir, setting[0], setting[1]))
		}
	}
	return err
}

// removeCgroups removes the machine's empty cgroups from all hierarchies.
func (m machine) removeCgroups() error {
	v1, err := filepath.Glob("/sys/fs/cgroup/*/" + m.cgroup())
	for _, dir := range append(v1, "/sys/fs/cgroup/"+m.cgroup()) {
		err = errors.Join(err, cgroups.RemovePath(dir))
	}
	return err
}
