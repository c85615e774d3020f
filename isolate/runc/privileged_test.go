package runc_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/offers/mesos"
)

// privileged changes spec as the image step does for docker.privileged.
func privileged(spec isolate.Spec) isolate.Spec {
	spec.Container = containerWith(&mesos.LinuxInfo{EffectiveCapabilities: isolate.AllCapabilities()})
	spec.Privileged = true
	return spec
}

// status parses the lines of /proc/self/status into a map by name.
func status(text string) map[string]string {
	all := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":\t"); ok {
			all[name] = value
		}
	}
	return all
}

// A privileged container has the daemon's privileges, regardless of the limits for other containers.
func TestPrivilegedContainerHasDaemonPrivileges(t *testing.T) {
	b := newBench(t)
	b.cfg.Users = true
	b.Driver = b.open()
	text, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	own := status(string(text))["CapPrm"]

	attempts := []string{"mount", "unshare mounts", "unshare net", "make block device", "make character device", "write core_pattern", "open /dev/kmsg", "write irq",
		"write uevent", "sniff", "keyctl"}
	spec := privileged(b.image("cat /proc/self/status -- ls /dev"))
	spec.Command.Arguments = append(append(spec.Command.Arguments, "--", "attempt"), attempts...)
	exit, out := b.run(spec)
	got, went := status(out), outcomes(out)
	if got["NoNewPrivs"] != "0" || got["Seccomp"] != "0" || got["CapEff"] != own || got["CapBnd"] != own {
		t.Errorf("wrong privileges: exit %+v, daemon's capabilities %s, output:\n%s", exit, own, out)
	}
	for _, name := range attempts {
		if went[name] != "done" {
			t.Errorf("%s: %s", name, went[name])
		}
	}
	entries, err := os.ReadDir("/dev")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Type()&os.ModeDevice != 0 && e.Name() != "console" && !slices.Contains(strings.Fields(out), e.Name()) {
			t.Errorf("/dev/%s is missing in the privileged container", e.Name())
		}
	}

	// As in Docker, a non-root user gets the capabilities only through setuid binaries.
	spec = privileged(b.image("cat /proc/self/status"))
	spec.Root.User = &isolate.User{UID: 1000, GID: 1000}
	if _, out := b.run(spec); status(out)["CapEff"] != "0000000000000000" || status(out)["CapBnd"] != own || status(out)["NoNewPrivs"] != "0" {
		t.Errorf("wrong privileges as another user:\n%s", out)
	}
}

// A debug container inherits its parent's privileges, but a nested container cannot be privileged.
func TestPrivilegedContainersAreNotNested(t *testing.T) {
	b := newBench(t)
	parent := privileged(b.image("sleep"))
	b.start(parent)
	look := b.debug(parent, "")
	look.Command = &mesos.CommandInfo{Shell: proto.Bool(false), Value: proto.String("/look"), Arguments: []string{"look", "cat", "/proc/self/status"}}
	if _, out := b.run(look); status(out)["NoNewPrivs"] != "0" || status(out)["Seccomp"] != "0" {
		t.Errorf("wrong privileges in a debug container:\n%s", out)
	}
	nested := privileged(b.in(parent, "true"))
	if _, err := b.Start(t.Context(), nested); !errors.Is(err, isolate.ErrStart) || !strings.Contains(err.Error(), "docker.privileged") {
		t.Errorf("nested: %v", err)
	}
}

func TestOnlyPrivilegedContainerHasWritableCgroups(t *testing.T) {
	b := newBench(t)
	const options = "grep -E '^[^ ]+ /sys/fs/cgroup[^ ]* cgroup' /proc/mounts | cut -d' ' -f4 | cut -d, -f1-4 | sort -u"
	b.expectOutput(b.shell(options), "ro,nosuid,nodev,noexec\n")
	b.expectOutput(privileged(b.shell(options)), "rw,nosuid,nodev,noexec\n")
}
