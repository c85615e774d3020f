package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

const (
	bridge  = "wan"
	gateway = "198.18.0.254" // this process's address on the bridge
	dataDir = "/var/lib/muster"

	resources      = "cpus:16;mem:16384;disk:3000"
	commandTimeout = 90 * time.Second
)

// machine is a simulated machine with its own ext4 disk. One goroutine at a time may use it.
type machine struct {
	*hosts.Host
	dir     string      // the trial's directory
	address netip.Addr  // its own, or that of its router
	router  *hosts.Host // nil unless the machine is behind a NAT
	disk    string      // path to the mounted disk from outside the machine; "" while the power is off
	daemon  *testbed.Machine
}

func (m *machine) image() string  { return filepath.Join(m.dir, m.Name+".ext4") }
func (m *machine) cgroup() string { return filepath.Base(m.dir) + "-" + m.Name }

// run runs a program on the machine, and returns its standard output.
func (m *machine) run(ctx context.Context, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	out, err := testbed.Output(ctx, m.Host, m.Command(m.dir, program, args...))
	if err != nil {
		err = fmt.Errorf("%s: %w", m.Name, err)
	}
	return string(out), err
}

// runCombined is like run, but also returns the standard error, which has the warnings.
func (m *machine) runCombined(ctx context.Context, program string, args ...string) (string, error) {
	return m.run(ctx, "/bin/sh", append([]string{"-c", `exec "$@" 2>&1`, "sh", program}, args...)...)
}

func (m *machine) plugIn() error {
	if m.router != nil {
		return m.ConnectToBridge("eth0", "192.168.1.10/24", "192.168.1.1", m.router, "lan")
	}
	return m.ConnectToBridge("eth0", m.address.String()+"/24", gateway, nil, bridge)
}

// powerOn boots the machine, without starting the daemon. The disk is mounted only in the machine's namespace.
func (m *machine) powerOn(ctx context.Context) error {
	if err := m.plugIn(); err != nil {
		return err
	}
	if err := m.Boot(m.dir); err != nil {
		return err
	}
	processes, err := m.Processes() // only the process that holds the namespaces
	if err != nil {
		return err
	}
	// Without noauto_da_alloc, ext4 would hide a missing fsync before a rename.
	const options = "loop,noauto_da_alloc,noinit_itable,commit=60"
	if _, err := m.run(ctx, "mount", "-o", options, m.image(), dataDir); err != nil {
		return err
	}
	for pid := range processes {
		m.disk = fmt.Sprintf("/proc/%d/root%s", pid, dataDir)
	}
	return nil
}

// powerOff kills all processes, and discards the writes that have not reached the disk.
func (m *machine) powerOff() error {
	err := m.Suspend() // no process may react to the failing disk
	if m.disk != "" {
		err = errors.Join(err, shutDownDisk(m.disk, m.image()))
	}
	err = errors.Join(err, m.forEachCgroup(thaw), m.PowerOff())
	m.disk = ""
	m.daemon.Kill()
	return errors.Join(err, testbed.Await(context.Background(), m.Name+" to release its disk", func() bool {
		devices, err := exec.Command("losetup", "--associated", m.image()).Output()
		return err == nil && len(devices) == 0 && m.forEachCgroup(os.Remove) == nil
	}))
}

// thaw resumes a cgroup that a backup has frozen. With cgroup v1, frozen processes cannot be killed.
func thaw(cgroup string) error {
	if !strings.HasPrefix(cgroup, "/sys/fs/cgroup/freezer/") {
		return nil
	}
	return os.WriteFile(filepath.Join(cgroup, "freezer.state"), []byte("THAWED"), 0o644)
}

// forEachCgroup calls do for the machine's cgroups, children first.
func (m *machine) forEachCgroup(do func(dir string) error) error {
	roots, err := filepath.Glob("/sys/fs/cgroup/*/" + m.cgroup())
	for _, root := range append(roots, "/sys/fs/cgroup/"+m.cgroup()) {
		var dirs []string
		err = errors.Join(err, walk(root, func(path string, entry fs.DirEntry) error {
			if entry.IsDir() {
				dirs = append(dirs, path)
			}
			return nil
		}))
		for _, dir := range slices.Backward(dirs) {
			err = errors.Join(err, do(dir))
		}
	}
	return err
}

func (m *machine) daemonFlags() []string {
	return []string{
		"--no-mdns", "--resources", resources,
		"--host-path-volumes", filepath.Join(m.dir, "side"), "--cgroups-root", m.cgroup(),
		"--agent-ping-timeout", "2s", "--max-agent-ping-timeouts", "4", "--disk-watch-interval", "5s",
	}
}

// daemonSuspended reports whether SIGSTOP has reached all of the daemon's threads.
func (m *machine) daemonSuspended() bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", m.daemon.PID())) // the pattern is valid
	return !slices.ContainsFunc(threads, func(file string) bool {
		stat, err := os.ReadFile(file)
		return err != nil || !strings.Contains(string(stat), ") T ")
	})
}

func (m *machine) daemonExited() bool { return !m.daemon.Running() }
