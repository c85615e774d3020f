//go:build vm

package runc_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/isolate/reconcile"
	"muster/isolate/runc/apparmor"
	"muster/offers/mesos"
)

const (
	// hostProfile confines the program of the test images, and lets it read only its own label.
	hostProfile = "profile muster-test /look flags=(attach_disconnected) { /look mr, /proc/** r, signal, }"
	showLabel   = "cat /proc/self/attr/current"
	ownLabel    = apparmor.Profile + " (enforce)\n"
)

// newAppArmorBench loads hostProfile. These tests change the machine's profiles, so they run only in deploy/vm.
func newAppArmorBench(t *testing.T) *bench {
	b := newBench(t)
	loadProfile(t, hostProfile)
	t.Cleanup(func() { removeProfile(t, "muster-test") })
	return b
}

func loadProfile(t *testing.T, text string) {
	cmd := exec.Command("apparmor_parser", "--replace", "--skip-cache")
	cmd.Stdin = strings.NewReader(text)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("load a profile: %v: %s", err, out)
	}
}

func removeProfile(t *testing.T, name string) {
	if err := os.WriteFile("/sys/kernel/security/apparmor/.remove", []byte(name), 0); err != nil {
		t.Error(err)
	}
}

func (b *bench) checkAppArmor() error {
	return b.Checks()[reconcile.AppArmor](func(_ string, repair func() error) error { return repair() })
}

func TestAppArmorProfileCoversEveryKindOfContainer(t *testing.T) {
	b := newAppArmorBench(t)
	parent, setuid, first := b.image("sleep"), b.image(showLabel), b.image(showLabel)
	setuid.NewPrivileges, first.RunAsInit = true, true
	b.start(parent)
	loadProfile(t, hostProfile)
	nested, debug := b.image(showLabel), b.debug(parent, "")
	nested.Parent, debug.Command = parent.ID, nested.Command
	for _, spec := range []isolate.Spec{b.shell(showLabel), privileged(b.image(showLabel)), setuid, first, nested, debug} {
		b.expectOutput(spec, ownLabel)
	}
}

func TestAppArmorProfileCoversUserNamespaces(t *testing.T) {
	isolatetest.QuotaDisk(t, "ext4") // tmpfs has no idmapped mounts before Linux 6.3
	b := newAppArmorBench(t)
	b.cfg.Users = true
	b.Driver = b.open()
	parent, task := b.image("sleep"), b.image(showLabel)
	b.start(parent)
	debug := b.debug(parent, "")
	debug.Command = task.Command
	b.expectOutput(task, ownLabel)
	b.expectOutput(debug, ownLabel)
}

func TestAppArmorProfileAllowsGrantedPrivileges(t *testing.T) {
	b := newAppArmorBench(t)
	admin := caps(mesos.CapabilityInfo_SYS_ADMIN)
	b.cfg.Rights.Bounding = admin
	b.Driver = b.open()
	spec := b.image("attempt mount fsopen open_tree")
	spec.Container = containerWith(&mesos.LinuxInfo{EffectiveCapabilities: admin})
	b.expectOutput(spec, "mount: done\nfsopen: done\nopen_tree: done\n")

	// These are the steps of a container runtime, as in a Kubernetes node. Its container inherits the profile.
	b.expectOutput(privileged(b.hostile("root", `set -e
		mount --make-rshared /
		touch /tmp/net; unshare -n mount --bind /proc/self/ns/net /tmp/net; nsenter --net=/tmp/net true; umount /tmp/net
		unshare -Ur true
		mkdir /tmp/pod; mount -t tmpfs tmpfs /tmp/pod; cd /tmp/pod; mkdir old proc; cp $look look
		unshare -mpf sh -ec 'mount -t proc proc proc; pivot_root . old; exec /look `+showLabel+`'`)), ownLabel)
}

func TestAppArmorProfileIsLoadedAgain(t *testing.T) {
	b := newAppArmorBench(t)
	removeProfile(t, apparmor.Profile)
	b.expectOutput(b.image(showLabel), ownLabel)

	removeProfile(t, apparmor.Profile)
	if err := b.checkAppArmor(); err != nil || !apparmor.IsLoaded() {
		t.Errorf("the check has not loaded the profile, and returned %v", err)
	}
}

func TestAppArmorProfileOfEarlierDaemonIsReplaced(t *testing.T) {
	const outdated = "profile " + apparmor.Profile + " flags=(attach_disconnected,mediate_deleted) " +
		"{ capability, file, mount, network, ptrace, signal, unix, deny /etc/hostname r, }"
	const read = "cat /etc/hostname >/dev/null 2>&1 && echo allowed || echo denied"
	b := newAppArmorBench(t)
	running := b.shell("sleep 1000")
	b.start(running)
	loadProfile(t, outdated)
	b.expectOutput(b.debug(running, read), "denied\n")
	b.Driver = b.open()
	b.expectOutput(b.debug(running, read), "allowed\n")

	// A failure at the start is reported, and repaired later.
	loadProfile(t, outdated)
	path := os.Getenv("PATH")
	t.Setenv("PATH", filepath.Join(t.TempDir(), "empty"))
	b.Driver = b.open()
	if err := b.checkAppArmor(); err == nil {
		t.Error("the check accepts the outdated profile")
	}
	t.Setenv("PATH", path)
	if err := b.checkAppArmor(); err != nil {
		t.Error(err)
	}
	b.expectOutput(b.debug(running, read), "allowed\n")
}

func TestAppArmorWithoutParserIsReported(t *testing.T) {
	b := newAppArmorBench(t)
	path := os.Getenv("PATH")
	t.Setenv("PATH", filepath.Join(t.TempDir(), "empty"))
	removeProfile(t, apparmor.Profile)
	b.Driver = b.open()
	b.expectOutput(b.image(showLabel), "muster-test (enforce)\n")
	if err := b.checkAppArmor(); err == nil || !strings.Contains(err.Error(), "apparmor_parser is not installed") {
		t.Errorf("the check returned %v, want an error that names the parser", err)
	}

	t.Setenv("PATH", path)
	if err := b.checkAppArmor(); err != nil {
		t.Error(err)
	}
	b.expectOutput(b.image(showLabel), ownLabel)
}
