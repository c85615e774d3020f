//go:build release

package compose

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/e2e"
)

// dockerEngine is a Docker daemon that belongs to one test.
type dockerEngine struct {
	tools, dir string
	pid        int
}

// dockerScript runs in new namespaces. It hides the machine's sockets, and protects its kernel settings.
// Those in /proc/sys/net belong to the new network namespace.
const dockerScript = `set -e
mount --make-rprivate /
mount -t proc proc /proc
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
busybox ip link set lo up
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs "$1/data"
echo "{\"deprecated-key-path\": \"$1/key.json\"}" >"$1/daemon.json"
exec tini-static -- dockerd --config-file "$1/daemon.json" --host "unix://$1/socket" --data-root "$1/data" \
	--cgroup-parent "/$2" --exec-opt native.cgroupdriver=cgroupfs --log-level error`

// startDocker starts a daemon with its own network, mounts, processes, socket and data directory.
func startDocker(t *testing.T) dockerEngine {
	t.Helper()
	tools, err := filepath.Abs(e2e.SourcePath("bin/docker"))
	e2e.NoError(t, err)
	d, cgroup := dockerEngine{tools: tools, dir: t.TempDir()}, fmt.Sprint("docker-test-", os.Getpid())
	e2e.NoError(t, os.Mkdir(filepath.Join(d.dir, "data"), 0o700))
	daemon := exec.Command("sh", "-c", dockerScript, "sh", d.dir, cgroup)
	var log strings.Builder
	daemon.Env, daemon.Stderr = d.environment(), &log
	daemon.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGTERM,
	}
	e2e.NoError(t, daemon.Start())
	d.pid = daemon.Process.Pid
	t.Cleanup(func() {
		e2e.NoError(t, daemon.Process.Signal(syscall.SIGTERM))
		if err := daemon.Wait(); err != nil {
			t.Errorf("dockerd: %v\n%s", err, &log)
		}
		for _, pattern := range []string{"/sys/fs/cgroup/*/" + cgroup, "/sys/fs/cgroup/" + cgroup} {
			dirs, _ := filepath.Glob(pattern) // the pattern is valid
			for _, dir := range dirs {
				if _, err := os.Stat(dir); err == nil { // a hierarchy can have several names
					e2e.NoError(t, exec.Command("find", dir, "-type", "d", "-delete").Run()) // the builder leaves a child
				}
			}
		}
	})
	e2e.Await(t, "Docker to start", func() bool {
		_, err := os.Stat(filepath.Join(d.dir, "socket"))
		return err == nil && d.command("usr/bin/docker", "version").Run() == nil
	})
	return d
}

func (d dockerEngine) environment() []string {
	return []string{
		"PATH=" + d.tools + "/usr/bin:" + d.tools + "/usr/sbin:" + d.tools + "/iptables/bin:" + os.Getenv("PATH"),
		"HOME=" + d.dir, "DOCKER_HOST=unix://" + d.dir + "/socket",
	}
}

// command returns a command for one of the installed clients.
func (d dockerEngine) command(client string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(d.tools, client), args...)
	cmd.Env = d.environment()
	return cmd
}
