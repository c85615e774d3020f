package runc_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"muster/isolate"
)

// Container features also work inside a user namespace.
func TestContainersInUserNamespaces(t *testing.T) {
	ownUsers = true
	defer func() { ownUsers = false }()
	t.Run("root is nobody on the host", rootIsNobody)
	t.Run("a layer belongs to root", layerIsRoots)
	t.Run("all ports of a network are free", portsAreFree)
	for name, test := range map[string]func(*testing.T){
		"user": TestCommandRunsAsTheUser, "nested": TestNestedContainerSharesNetworkIPCAndHostName, "terminal": TestCommandHasResizableTerminal,
		"volumes": TestRemountChangesVolumesOfRunningContainer, "memory": TestVolumesInMemory, "secrets": TestSecretIsPrivateAndInMemory,
		"keys":     TestKeysAreHiddenFromRunningContainers,
		"twice":    TestSandboxVolumeCanBeMountedElsewhere,
		"cgroups":  TestContainerReadsButCannotRaiseItsMemoryLimit,
		"attempts": TestForbiddenOperationsAreDenied, "debug": TestDebugContainerHoldsItsOutputForItsReader,
	} {
		t.Run(name, test)
	}
}

func rootIsNobody(t *testing.T) {
	b := newBench(t)
	kept := b.volume("kept")
	spec := b.shell("id -u; cat /etc/shadow 2>/dev/null || echo unread; stat -c %U /etc/shadow; echo again >> /dev/stdout; " +
		"echo x > mine; chown daemon mine; stat -c %U mine; echo y > /kept/file; touch ready; sleep 1000")
	spec.Volumes = []isolate.Volume{{Source: kept, Target: "/kept"}}
	status := b.start(spec)
	own := namespace(t, status.PID, "user")
	if own == namespace(t, os.Getpid(), "user") {
		t.Fatal("the container is in the host's user namespace, want a separate one")
	}
	for what, beside := range map[string]isolate.Spec{
		"nested": b.in(spec, "readlink /proc/self/ns/user; id -u; echo x > mine"),
		"debug":  b.debug(spec, "until test -e ready; do sleep 0.01; done; readlink /proc/self/ns/user; id -u; echo x > beside"),
	} {
		if exit, out := b.run(beside); exit.Code != 0 || out != own+"\n0\n" {
			t.Errorf("%s: %+v, %q, want %s", what, exit, out, own)
		}
	}
	if out := b.output(spec); out != "0\nunread\nnobody\nagain\ndaemon\n" {
		t.Errorf("output %q", out)
	}
	for file, owner := range map[string]uint32{filepath.Join(spec.Sandbox, "mine"): 1, filepath.Join(spec.Sandbox, "beside"): 0, filepath.Join(kept, "file"): 0} {
		if info, err := os.Stat(file); err != nil || info.Sys().(*syscall.Stat_t).Uid != owner {
			t.Errorf("%s is not owned by user %d on the host: %+v, %v", file, owner, info, err)
		}
	}
}

func layerIsRoots(t *testing.T) {
	b := newBench(t)
	spec := b.image("cat /etc/name -- write /etc/name mine -- cat /etc/name -- write /new x -- write x y -- cat x -- append /etc/hosts x", layer(t, map[string]string{"etc/name": "upper\n"}))
	spec.WorkDir = "/srv/deep"
	b.expectOutput(spec, "upper\nmine\ny\n")
}

func portsAreFree(t *testing.T) {
	b := newBench(t)
	spec := b.shell("cat /proc/sys/net/ipv4/ip_unprivileged_port_start")
	spec.Network = b.network()
	if _, out := b.run(spec); strings.TrimSpace(out) != "0" {
		t.Errorf("unprivileged ports begin at %q, want 0", out)
	}
}
