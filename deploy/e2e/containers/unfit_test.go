package containers

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/nftables"

	"muster/deploy/e2e"
)

// restricted runs in a private mount namespace. It enters a directory that has the binary, and that every user can write.
const restricted = `set -e
mount -t tmpfs none "$1"
cd "$1"
touch muster
mount --bind "$0" muster
readonly_cgroups() {
	for dir in $(findmnt -rn -t cgroup,cgroup2 -o TARGET); do mount --bind -o ro "$dir" "$dir"; done
}
hide_memory_controller() {
	echo cpu pids >controllers
	if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
		mount --bind controllers /sys/fs/cgroup/cgroup.controllers
	else
		mount -t tmpfs none /sys/fs/cgroup/memory
	fi
}
`

const asNobody = "setpriv --reuid 65534 --regid 65534 --clear-groups"

func runRestricted(t *testing.T, script string) (string, error) {
	dir, err := os.MkdirTemp("/tmp", "muster-restricted-") // other users cannot enter the parent of t.TempDir
	e2e.NoError(t, err)
	defer os.Remove(dir)

	cmd := exec.Command("unshare", "--mount", "--propagation", "private", "sh", "-c", restricted+script, e2e.Binary, dir)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestInitNamesEachMissingRequirementOnce(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	for _, test := range []struct{ prefix, want string }{
		{"", ""},
		{asNobody, "not running as root"},
		{"setpriv --bounding-set -sys_admin", "lacks CAP_SYS_ADMIN"},
		{"setpriv --bounding-set -mknod,-setgid,-sys_chroot", "lacks CAP_SETGID, CAP_SYS_CHROOT, CAP_MKNOD"},
		{"setpriv --bounding-set -chown,-setuid", "lacks CAP_CHOWN, CAP_SETUID"},
		{"setpriv --bounding-set -sys_resource", ""},
		{"setpriv --bounding-set -net_admin", "lacks CAP_NET_ADMIN"},
		{"readonly_cgroups;", "is read-only"},
		{"mount -t tmpfs none /sys/fs/cgroup;", "no cgroup file system"},
		{"hide_memory_controller;", "the memory cgroup controller is missing"},
		{"mount --bind -o ro /proc/sys /proc/sys;", "/proc/sys is read-only"},
		{"mount -t tmpfs none /dev/net;", "/dev/net/tun"},
		{"mkdir data; mount -t tmpfs -o noexec none data;", "mounted noexec"},
	} {
		out, err := runRestricted(t, test.prefix+" ./muster init --dir data/node")
		_, warning, _ := strings.Cut(out, "warning: ")
		switch {
		case err != nil:
			t.Errorf("%q: %v: %s", test.prefix, err, out)
		case test.want == "" && warning != "":
			t.Errorf("got a warning on a healthy machine: %s", warning)
		case test.want != "" && (!strings.Contains(warning, test.want) || strings.Count(warning, "→") != 1):
			t.Errorf("%q: want one warning with %q and a remedy:\n%s", test.prefix, test.want, out)
		}
	}

	out, err := runRestricted(t, "mkdir -m 755 data; "+asNobody+" ./muster init --dir data/node")
	if err == nil || !strings.Contains(out, "sudo") {
		t.Errorf("init without access to its directory: got %v, want an error that names sudo:\n%s", err, out)
	}
	out, err = runRestricted(t, "MUSTER_ROLE=voter "+asNobody+" ./muster init --dir node")
	if err != nil || strings.Contains(out, "warning") {
		t.Errorf("init of a node that runs no tasks: got %v, want no warning:\n%s", err, out)
	}

	// script provides a terminal. Only the test containers find a cause that no probe knows.
	out, err = runRestricted(t, `MUSTER_SECCOMP_CONFIG_DIR=. MUSTER_SECCOMP_PROFILE_NAME=absent.json `+
		`script -qec "./muster init --dir node" /dev/null`)
	if err != nil || !strings.Contains(out, "warning: tasks will fail") {
		t.Errorf("init in a terminal: got %v, want the failure of a test container:\n%s", err, out)
	}
	out, err = runRestricted(t, `script -qec "timeout 60 `+asNobody+` ./muster dev --nodes 1" /dev/null`)
	if err == nil || !strings.Contains(out, "sudo") || strings.Contains(out, "starting") {
		t.Errorf("dev in a terminal: got %v, want an immediate error that names sudo:\n%s", err, out)
	}
}

func TestUnfitNodeGetsNoWorkUntilItRecovers(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	m := e2e.NewMachines(t, "box")[0]
	m.InitCluster()
	e2e.NoError(t, m.Do(dropForwardedPackets))

	// The daemon shares the mount namespace of a booted host.
	e2e.NoError(t, m.Boot(m.Node.Dir))
	t.Cleanup(func() { e2e.NoError(t, m.PowerOff()) })
	shell := func(script string) {
		t.Helper()
		if out, err := m.Command(m.Node.Dir, "sh", "-ec", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
	}
	awaitProblem := func(want string) {
		t.Helper()
		e2e.Await(t, want, func() bool {
			var list json.RawMessage
			err := m.Node.GetJSON(t.Context(), "/muster/v1/problems?refresh=true", &list) // fails while the daemon starts
			return err == nil && strings.Contains(string(list), want)
		})
	}
	const (
		cgroups  = "/sys/fs/cgroup/$([ -e /sys/fs/cgroup/cgroup.procs ] || echo pids)"
		firewall = "warning: on box, a firewall drops the packets of tasks"
	)
	shell("mount --bind -o ro " + cgroups + " " + cgroups)
	m.Start()
	awaitProblem("mount the cgroups read-write")
	awaitProblem("a firewall drops")

	// The task would fail if the node were offered.
	run := m.StartCLI("run", "--", "true")
	e2e.Await(t, "the command to explain its wait", func() bool { return strings.Contains(run.Stderr.String(), "is read-only") })
	shell("umount " + cgroups)
	if code := run.Wait(); code != 0 || !strings.Contains(run.Stderr.String(), firewall+": chain") {
		t.Fatalf("run: got exit code %d, want 0 and the node's warning:\n%s", code, run.Stderr.String())
	}

	// A fault that appears later is found when a container fails. A group's deployer sees it too.
	m.CLI("image", "push", e2e.ComposeImage(t))
	t.Setenv("MUSTER_TOKEN", strings.TrimSpace(string(m.CLI("user", "add", "shop", "--role", "deployer", "--group", "/shop"))))
	shell("mount --bind -o ro /proc/sys/net /proc/sys/net")
	file := filepath.Join(t.TempDir(), "web.yaml")
	e2e.NoError(t, os.WriteFile(file, []byte(`{id: /shop/web, args: [sleep, "999"], cpus: 0.1, mem: 32,
		container: {docker: {image: box}}, networks: [{mode: container, name: muster}]}`), 0o644))

	// Without a deadline, the command could give up after three attempts, before the node has reported its fault.
	run = m.StartCLI("service", "run", file, "--undo-after", "5m")
	defer func() { t.Log(run.Stderr.String()) }()
	e2e.Await(t, "the service to wait for the node", func() bool {
		return strings.Contains(run.Stderr.String(), "cannot give containers a network, because /proc/sys is read-only")
	})
	shell("umount /proc/sys/net")
	if code := run.Wait(); code != 0 || strings.Count(run.Stderr.String(), firewall+"\n") != 1 {
		t.Errorf("service run: got exit code %d, want 0 and the node's warning without details", code)
	}

	// The tunnel's device remains from the previous start, but the driver has gone.
	m.StopDaemon()
	shell("mount -t tmpfs none /dev/net")
	m.StartDaemon()
	awaitProblem("the tunnel driver is unavailable")
	shell("umount /dev/net")
}

// dropForwardedPackets installs a firewall policy that drops forwarded packets.
func dropForwardedPackets() error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	conn.AddChain(&nftables.Chain{
		Table: conn.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "filter"}), Name: "FORWARD",
		Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookForward, Priority: nftables.ChainPriorityFilter,
		Policy: new(nftables.ChainPolicyDrop),
	})
	return conn.Flush()
}
