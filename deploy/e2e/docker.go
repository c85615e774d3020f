package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"muster/deploy/testbed"
)

// Docker is a Docker daemon that belongs to one test. testdata/install-docker.sh installs its binaries.
type Docker struct {
	*testbed.Process // the first process of its namespaces

	Tools string // directory of the binaries
	Dir   string // has the socket, the log and the data directory

	t                  *testing.T
	cgroup, bootScript string
	flags              []string
}

// dockerScript runs in new namespaces. It hides the machine's sockets, and protects its kernel settings.
// Those in /proc/sys/net belong to the new network namespace. It restarts the daemon after a SIGKILL.
const dockerScript = `set -e
mount --make-rprivate /
mount -t proc proc /proc
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
busybox ip link set lo up
mount -t tmpfs tmpfs /run
eval "$3"
echo "{\"deprecated-key-path\": \"$1/key.json\"}" >"$1/daemon.json"
exec tini-static -- sh -c 'while dockerd "$@"; [ $? = 137 ]; do :; done' sh \
	--live-restore --default-address-pool base=172.17.0.0/16,size=24 \
	--config-file "$1/daemon.json" --host "unix://$1/socket" --data-root "$1/data" \
	--cgroup-parent "/$2" --exec-opt native.cgroupdriver=cgroupfs --log-level error $4`

// StartDocker starts a daemon with its own network, mounts, processes and socket. Its data is in memory.
func StartDocker(t *testing.T) *Docker {
	t.Helper()
	return StartDockerWith(t, `mount -t tmpfs tmpfs "$1/data"`)
}

// StartDockerWith is like StartDocker, but the data is on disk. bootScript runs in the new namespaces at each boot.
// flags are extra arguments of dockerd, without spaces.
func StartDockerWith(t *testing.T, bootScript string, flags ...string) *Docker {
	t.Helper()
	d := &Docker{
		Tools: SourcePath("bin/docker"), Dir: t.TempDir(),
		t: t, cgroup: fmt.Sprint("docker-test-", os.Getpid()), bootScript: bootScript, flags: flags,
	}
	NoError(t, os.Mkdir(filepath.Join(d.Dir, "data"), 0o700))
	t.Cleanup(func() {
		d.powerOff()
		if t.Failed() {
			log, err := os.ReadFile(filepath.Join(d.Dir, "log"))
			NoError(t, err)
			t.Logf("log of dockerd:\n%s", log[max(0, len(log)-4000):])
		}
	})
	d.boot()
	return d
}

func (d *Docker) boot() {
	cmd := exec.Command("sh", "-c", dockerScript, "sh", d.Dir, d.cgroup, d.bootScript, strings.Join(d.flags, " "))
	cmd.Env = d.Environment()
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGTERM,
	}
	var err error
	d.Process, err = testbed.StartProcess(nil, cmd, filepath.Join(d.Dir, "log"))
	NoError(d.t, err)
	d.awaitDaemon()
}

func (d *Docker) awaitDaemon() {
	Await(d.t, "Docker to start", func() bool {
		_, err := os.Stat(filepath.Join(d.Dir, "socket"))
		return err == nil && d.Command("usr/bin/docker", "version").Run() == nil
	})
}

func (d *Docker) powerOff() {
	d.Kill() // the kernel kills the other processes of the PID namespace
	for _, pattern := range []string{"/sys/fs/cgroup/*/" + d.cgroup, "/sys/fs/cgroup/" + d.cgroup} {
		dirs, _ := filepath.Glob(pattern) // the pattern is valid
		for _, dir := range dirs {
			if _, err := os.Stat(dir); err == nil { // a hierarchy can have several names
				NoError(d.t, exec.Command("find", dir, "-type", "d", "-delete").Run())
			}
		}
	}
}

// Reboot simulates a power failure, and starts the daemon in new namespaces.
func (d *Docker) Reboot() {
	d.powerOff()
	d.boot()
}

// CrashDaemon sends SIGKILL to dockerd, and waits for its replacement. The containers keep running.
func (d *Docker) CrashDaemon() {
	const kill = `kill -9 "$(cat /run/docker.pid)"`
	NoError(d.t, exec.Command("nsenter", "--mount", "--pid", "--target", fmt.Sprint(d.PID()), "sh", "-c", kill).Run())
	d.awaitDaemon()
}

// Environment returns the variables with which clients use this daemon.
func (d *Docker) Environment() []string {
	return []string{
		"PATH=" + d.Tools + "/usr/bin:" + d.Tools + "/usr/sbin:" + d.Tools + "/iptables/bin:" + os.Getenv("PATH"),
		"HOME=" + d.Dir, "DOCKER_HOST=unix://" + d.Dir + "/socket",
	}
}

// Command returns a command for one of the installed clients.
func (d *Docker) Command(client string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(d.Tools, client), args...)
	cmd.Env = d.Environment()
	return cmd
}
