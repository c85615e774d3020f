package main

import (
	"bytes"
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

	"golang.org/x/sys/unix"

	"muster/deploy/e2e/cluster"
	"muster/deploy/e2e/hosts"
)

const (
	bridge  = "wan"
	gateway = "198.18.0.254" // this process's address on the bridge
	dataDir = "/var/lib/muster"

	commandTimeout = 90 * time.Second
)

// machine is a simulated machine with its own ext4 disk. One goroutine at a time may use it.
type machine struct {
	*hosts.Host
	dir     string // the trial's directory
	address netip.Addr
	binary  string // for the next start of the daemon, and for commands
	disk    string // path to the mounted disk from outside the machine; "" while the power is off
	daemon  *exec.Cmd
	exited  chan struct{} // closed when the daemon has exited
}

func (m *machine) image() string  { return filepath.Join(m.dir, m.Name+".ext4") }
func (m *machine) cgroup() string { return filepath.Base(m.dir) + "-" + m.Name }

// run runs a program on the machine, and returns its standard output.
func (m *machine) run(ctx context.Context, program string, args ...string) (string, error) {
	var out, stderr bytes.Buffer
	cmd := m.Command(m.dir, program, args...)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := m.Do(cmd.Start); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })() // it may have exited
	if err := cmd.Wait(); err != nil {
		return out.String(), fmt.Errorf("%s: %w: %s", m.Name, err, strings.TrimSpace(stderr.String()))
	}
	return out.String(), nil
}

// powerOn boots the machine, without starting the daemon. The disk is mounted only in the machine's namespace.
func (m *machine) powerOn(ctx context.Context) error {
	if err := m.ConnectToBridge("eth0", m.address.String()+"/24", gateway, nil, bridge); err != nil {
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
	processes, err := m.Processes()
	for pid := range processes { // no process may react to the failing disk
		_ = unix.Kill(pid, unix.SIGSTOP) // it may have exited
	}
	if m.disk != "" {
		err = errors.Join(err, shutDownDisk(m.disk, m.image()))
	}
	err = errors.Join(err, m.forEachCgroup(thaw), m.PowerOff())
	m.disk = ""
	m.killDaemon()
	return errors.Join(err, cluster.Await(context.Background(), m.Name+" to release its disk", func() bool {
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

func (m *machine) startDaemon() error {
	log, err := os.OpenFile(filepath.Join(m.dir, m.Name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := m.Command(m.dir, m.binary, "daemon", "--no-mdns", "--resources", "cpus:16;mem:16384;disk:3000",
		"--host-path-volumes", filepath.Join(m.dir, "side"), "--cgroups-root", m.cgroup(),
		"--agent-ping-timeout", "2s", "--max-agent-ping-timeouts", "4", "--disk-watch-interval", "5s")
	cmd.Stdout, cmd.Stderr = log, log
	if err := m.Do(cmd.Start); err != nil {
		return err
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		_ = cmd.Wait() // the log has the reason
	}()
	m.daemon, m.exited = cmd, exited
	return nil
}

func (m *machine) killDaemon() {
	if m.daemon != nil {
		_ = m.daemon.Process.Kill() // it may have exited
		<-m.exited
	}
}

func (m *machine) daemonExited() bool {
	select {
	case <-m.exited:
		return true
	default:
		return false
	}
}
