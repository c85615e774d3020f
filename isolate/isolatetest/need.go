package isolatetest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// NeedRoot skips the test unless it runs as root with CAP_SYS_ADMIN. If the test has those privileges but cgroups do
// not work, NeedRoot fails the test. Skipping in that case would let a suite pass without running any container.
func NeedRoot(t testing.TB) {
	t.Helper()
	Need(t, unix.CAP_SYS_ADMIN, unix.CAP_SETUID, unix.CAP_SETGID, unix.CAP_CHOWN)
	if err := canUseCgroups(); err != nil {
		t.Fatalf("containers are required on this machine, but cannot run: %v", err)
	}
}

// Need skips the test unless it runs as root and holds all the capabilities,
// which are numbers such as unix.CAP_BPF.
func Need(t testing.TB, capabilities ...int) {
	t.Helper()
	SkipUnless(t, runtime.GOOS == "linux", "Linux")
	SkipUnless(t, os.Geteuid() == 0, "root")
	held, err := effective()
	if err != nil {
		t.Fatalf("read own capabilities: %v", err)
	}
	for _, c := range capabilities {
		SkipUnless(t, held&(1<<uint(c)) != 0, fmt.Sprintf("capability %d (see linux/capability.h)", c))
	}
}

// SkipUnless skips the test unless the machine meets a requirement, such as "a kernel with BTF". Use it only for
// properties of the machine, never to hide a failure. All skips must go through this function, so that each is reported
// as "needs ...". A test in deploy/layering enforces that.
func SkipUnless(t testing.TB, met bool, requirement string) {
	t.Helper()
	if !met {
		t.Skip("needs " + requirement)
	}
}

// effective returns this process's effective capabilities as a bit set.
func effective() (uint64, error) {
	var data [2]unix.CapUserData
	head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	if err := unix.Capget(&head, &data[0]); err != nil {
		return 0, err
	}
	return uint64(data[1].Effective)<<32 | uint64(data[0].Effective), nil
}

// canUseCgroups checks that this process can create and remove a cgroup.
func canUseCgroups() error {
	root := "/sys/fs/cgroup"
	if _, err := os.Stat(filepath.Join(root, "cgroup.controllers")); errors.Is(err, fs.ErrNotExist) {
		root = filepath.Join(root, "memory")
	}
	dir, err := os.MkdirTemp(root, "muster-probe-")
	if err != nil {
		return err
	}
	return os.Remove(dir)
}

// Processes returns the PIDs whose command line contains text. Tests use it to check for leaked processes.
func Processes(text string) ([]string, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var pids []string
	for _, e := range entries {
		if strings.Trim(e.Name(), "0123456789") != "" {
			continue
		}
		line, err := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline"))
		if err != nil {
			continue // the process has just exited
		}
		if strings.Contains(strings.ReplaceAll(string(line), "\x00", " "), text) {
			pids = append(pids, e.Name())
		}
	}
	return pids, nil
}
