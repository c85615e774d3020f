package runc_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/isolate"
	"muster/isolate/network/netns"
	"muster/offers/mesos"
)

// network creates a loopback-only network namespace and its /etc files.
func (b *bench) network() *isolate.Network {
	b.t.Helper()
	dir := b.t.TempDir()
	n := &isolate.Network{
		Namespace: filepath.Join(dir, "ns"), Files: map[string]string{},
		Infos: []*mesos.NetworkInfo{{Name: proto.String("made"), IpAddresses: []*mesos.NetworkInfo_IPAddress{{IpAddress: proto.String("10.1.2.3")}}}},
	}
	if err := netns.Create(n.Namespace, nil); err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		if err := netns.Release(n.Namespace); err != nil {
			b.t.Error(err)
		}
	})
	for name, text := range map[string]string{"hosts": "10.1.2.3 made\n", "hostname": "made\n", "resolv.conf": "nameserver 10.1.2.1\n"} {
		n.Files[name] = filepath.Join(dir, name)
		if err := os.WriteFile(n.Files[name], []byte(text), 0o644); err != nil {
			b.t.Fatal(err)
		}
	}
	return n
}

func TestContainerJoinsPreparedNetwork(t *testing.T) {
	b := newBench(t)
	spec := b.shell("readlink /proc/self/ns/net; ls /sys/class/net; hostname; cat /etc/hosts /etc/hostname /etc/resolv.conf; " +
		"for f in hosts hostname resolv.conf; do echo x 2>/dev/null > /etc/$f && echo written; done; true")
	spec.Network, spec.Hostname = b.network(), "made"
	own, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	status, err := b.Start(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Wait(t.Context(), spec.ID); err != nil {
		t.Fatal(err)
	}
	out, err := os.ReadFile(filepath.Join(spec.Sandbox, "stdout"))
	if err != nil {
		t.Fatal(err)
	}
	first, rest, _ := strings.Cut(string(out), "\n")
	if first == own || !strings.HasPrefix(first, "net:[") {
		t.Errorf("the container is in namespace %s, which must differ from the host's %s", first, own)
	}
	if want := "lo\nmade\n10.1.2.3 made\nmade\nnameserver 10.1.2.1\n"; rest != want {
		t.Errorf("seen: %q, want %q", rest, want)
	}
	later, err := b.open().Status(spec.ID)
	if err != nil {
		t.Fatal(err)
	}
	for when, s := range map[string]isolate.Status{"at the start": status, "later": later} {
		if len(s.Networks) != 1 || s.Networks[0].GetIpAddresses()[0].GetIpAddress() != "10.1.2.3" {
			t.Errorf("%s: networks %v", when, s.Networks)
		}
	}
}

func TestUnpreparedNetworkIsRejected(t *testing.T) {
	b := newBench(t)
	spec := b.shell("true")
	spec.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), NetworkInfos: []*mesos.NetworkInfo{{Name: proto.String("made")}}}
	if _, err := b.Start(t.Context(), spec); err == nil || !strings.Contains(err.Error(), "networks") {
		t.Errorf("start: %v", err)
	}
	spec.Container.NetworkInfos[0].Name = nil // selects the host's network
	if _, err := b.Start(t.Context(), spec); err != nil {
		t.Errorf("failed to start a container in the host's network: %v", err)
	}
}

func TestVolumeAtEtcDoesNotHideTheNetworksFiles(t *testing.T) {
	b := newBench(t)
	etc := layer(t, map[string]string{"resolv.conf": "stale\n", "own": "own\n"})
	spec := b.image("cat /etc/hosts -- cat /etc/resolv.conf -- cat /etc/hostname")
	spec.Network = b.network()
	spec.Volumes = []isolate.Volume{
		{Source: etc, Target: "/etc"}, {Source: filepath.Join(etc, "own"), Target: "/etc/hostname"},
	}
	b.expectOutput(spec, "10.1.2.3 made\nnameserver 10.1.2.1\nown\n")
	if text, err := os.ReadFile(filepath.Join(etc, "resolv.conf")); string(text) != "stale\n" {
		t.Errorf("the volume's own file has %q (%v), want it unchanged", text, err)
	}
}
