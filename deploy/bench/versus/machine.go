package versus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"muster/deploy/testbed"
	"muster/deploy/testbed/hosts"
)

// address belongs to a device that is connected to nothing.
const address = "192.0.2.1"

// cleanups is a stack of functions that undo the setup of a run.
type cleanups []func() error

func (c *cleanups) add(f func() error) { *c = append(*c, f) }

// run calls the functions and adds their errors to err.
func (c *cleanups) run(err *error) {
	for _, f := range slices.Backward(*c) {
		if *err = errors.Join(*err, f()); errors.Is(*err, testbed.ErrCleanup) {
			return // the directory may still contain mounts
		}
	}
}

// machine is the network namespace, directory and environment of one system.
type machine struct {
	*hosts.Host
	dir string
	env []string // does not inherit variables such as NOMAD_ADDR and DOCKER_HOST
}

func newMachine(undo *cleanups, name string) (*machine, error) {
	dir, err := os.MkdirTemp("", "muster-bench-")
	if err != nil {
		return nil, err
	}
	undo.add(func() error { return os.RemoveAll(dir) })
	host, err := hosts.New(dir, name)
	if err != nil {
		return nil, err
	}
	undo.add(host.Release)
	m := &machine{host, dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}}
	return m, errors.Join(os.Chmod(dir, 0o755), host.Do(func() error { return hosts.Bridge("eth0", address+"/24") }))
}

func (m *machine) path(name string) string { return filepath.Join(m.dir, name) }

func (m *machine) write(name, text string) error {
	return os.WriteFile(m.path(name), []byte(text), 0o644)
}

// command returns a command, which the caller must start inside Do.
func (m *machine) command(ctx context.Context, binary string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir, cmd.Env = m.dir, m.env
	return cmd
}

func (m *machine) run(ctx context.Context, binary string, args ...string) error {
	return m.Do(func() error {
		if out, err := m.command(ctx, binary, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s %s: %w: %s", filepath.Base(binary), strings.Join(args, " "), err, out)
		}
		return nil
	})
}

// confine runs its arguments in new namespaces. It hides the real machine's sockets and protects its kernel settings.
// The shell stays as the first process, to reap orphans.
const confine = `
mount --make-rprivate /
mount -t proc proc /proc
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
mount -t tmpfs tmpfs /run
"$@" &
wait`

// startDaemon starts a daemon in its own PID and mount namespaces, so that none of its tasks or mounts outlive it.
// cgroup is a pattern for the top-level cgroups that it creates.
func (m *machine) startDaemon(undo *cleanups, cgroup string, argv ...string) error {
	if len(findCgroups(cgroup)) == 0 { // existing ones belong to another daemon
		undo.add(func() error { return removeCgroups(cgroup) })
	}
	cmd := m.command(context.Background(), "sh", append([]string{"-ec", confine, "sh"}, argv...)...)
	// Like muster's daemon, it stays in this session, so the kernel's scheduler treats both alike.
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL,
	}
	daemon, err := testbed.StartProcess(m.Host, cmd, m.path("log"))
	if err != nil {
		return err
	}
	undo.add(func() error { daemon.Kill(); return nil })
	return nil
}

// withLog adds the end of the daemon's log to an error.
func (m *machine) withLog(err error) error {
	if err == nil {
		return nil
	}
	text, readErr := os.ReadFile(m.path("log"))
	return errors.Join(err, readErr, fmt.Errorf("log of %s: %s", m.Name, text[max(0, len(text)-2000):]))
}

func findCgroups(pattern string) []string {
	v1, _ := filepath.Glob("/sys/fs/cgroup/*/" + pattern) // the patterns are valid
	v2, _ := filepath.Glob("/sys/fs/cgroup/" + pattern)
	return append(v1, v2...)
}

func removeCgroups(pattern string) error {
	return testbed.Await(context.Background(), "the removal of cgroup "+pattern, func() bool {
		dirs := findCgroups(pattern)
		return len(dirs) == 0 || exec.Command("find", append(dirs, "-type", "d", "-delete")...).Run() == nil
	})
}

// api is the HTTP API of a daemon.
type api struct {
	host             *hosts.Host
	network, address string
}

func (a api) get(ctx context.Context, path string, into any) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&testbed.Machine{Host: a.host}).Dial(ctx, a.network, a.address)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return err
	}
	resp, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true}).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}
