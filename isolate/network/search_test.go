package network

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
)

func TestSearchListStartsWithTheGroup(t *testing.T) {
	long := strings.Repeat("x", 60)
	for _, c := range []struct{ env, machine, want string }{
		{"", "", "search muster"},
		{"MUSTER_DNS_GROUP=/eu/shop", "", "search shop.eu.muster eu.muster muster"},
		{"MUSTER_DNS_GROUP=/a\nnameserver b", "", "search muster"},
		{"MARATHON_APP_ID=/web", "search a b", "search muster a b"},
		{"MARATHON_APP_ID=/eu/shop/web", "domain lan", "search shop.eu.muster eu.muster muster lan"},
		{"METRONOME_JOB_ID=shop.backup", "search .", "search shop.muster muster"},
		{"MARATHON_APP_ID=/shop/web", "search a muster", "search shop.muster muster a"},
		{"MARATHON_APP_ID=/a/b\nnameserver 1.1.1.1/web", "", "search a.muster muster"},
		{"MARATHON_APP_ID=/" + long + "/" + long + "/a/web", "search lan",
			"search a." + long + "." + long + ".muster muster lan"},
		{"MARATHON_APP_ID=/shop/web", "search " + strings.Repeat("y", 240),
			"search muster " + strings.Repeat("y", 240)},
	} {
		group := groupOf(&isolate.Spec{Env: []string{c.env}})
		if got := string(parseResolv(c.machine).withGroup(group, "muster").text()); got != c.want+"\n" {
			t.Errorf("%q with %q: got %q, want %q", c.env, c.machine, got, c.want)
		}
	}
}

func TestHostNameIsMovedOffLoopback(t *testing.T) {
	for hosts, want := range map[string]string{
		"127.0.0.1 localhost\n127.0.1.1\tTill # x\n": "192.168.1.10 till\n127.0.0.1 localhost\n",
		"127.0.0.1 localhost till\n::1 till ip6":     "192.168.1.10 till\n127.0.0.1 localhost\n::1 ip6\n",
		"10.0.0.1 till\n# 127.0.0.1 till\ntill\n":    "10.0.0.1 till\n# 127.0.0.1 till\ntill\n",
	} {
		if got := moveOffLoopback(hosts, "till", netip.MustParseAddr("192.168.1.10")); got != want {
			t.Errorf("moveOffLoopback(%q) = %q, want %q", hosts, got, want)
		}
	}
}

func TestContainersGetTheSearchDomainsOfTheirGroup(t *testing.T) {
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	resolvBefore, hostsBefore := resolvConfPaths, hostsPath
	t.Cleanup(func() { resolvConfPaths, hostsPath = resolvBefore, hostsBefore })
	resolvConfPaths, hostsPath = []string{filepath.Join(dir, "machine")}, filepath.Join(dir, "hosts")
	if err := errors.Join(os.WriteFile(resolvConfPaths[0], []byte("search lan\n"), 0o644),
		os.WriteFile(hostsPath, []byte("127.0.1.1 till\n"), 0o644)); err != nil {
		t.Fatal(err)
	}
	s, err := New(Config{
		Dir: filepath.Join(dir, "networks"), ClusterDomain: "muster",
		Resolver:  func(netip.Addr) netip.Addr { return netip.MustParseAddr("10.0.0.53") },
		LocalHost: func() (string, netip.Addr) { return "till", netip.MustParseAddr("192.168.1.10") },
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const bridged = `network_infos { name: "muster" }`
	for _, c := range []struct {
		id, parent               isolate.ID
		service, container, want string
	}{
		{"host", "", "/shop/web", "", "shop.muster muster lan"},
		{"other", "", "/web", "", "muster lan"},
		{"bridged", "", "/shop/web", bridged, "shop.muster muster lan"},
		{"pod", "", "", bridged, "muster lan"},
		{"pod.member", "pod", "/shop/pod", "", "shop.muster muster lan"},
		{"other.member", "other", "/shop/pod", "", "shop.muster muster lan"},
	} {
		spec := &isolate.Spec{
			ID: c.id, Parent: c.parent, Container: &mesos.ContainerInfo{},
			Env: []string{"MARATHON_APP_ID=" + c.service},
		}
		t.Cleanup(func() {
			if err := s.Cleanup(context.Background(), c.id); err != nil {
				t.Error(err)
			}
		})
		err := prototext.Unmarshal([]byte("type: MESOS "+c.container), spec.Container)
		if err = errors.Join(err, s.Prepare(t.Context(), spec)); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(spec.Network.Files["resolv.conf"])
		if want := "nameserver 10.0.0.53\nsearch " + c.want + "\n"; err != nil || string(got) != want {
			t.Errorf("resolv.conf of %s: got %q, %v; want %q", c.id, got, err, want)
		}
		if spec.Network.Namespace == "" {
			if got, err := os.ReadFile(spec.Network.Files["hosts"]); string(got) != "192.168.1.10 till\n" {
				t.Errorf("hosts of %s: got %q, %v; want the host name at the machine's address", c.id, got, err)
			}
		}
	}
}

func TestHostNameFollowsMachineAddress(t *testing.T) {
	defer func(path string) { hostsPath = path }(hostsPath)
	hostsPath = filepath.Join(t.TempDir(), "hosts")
	var s Step
	s.cfg.localHost = func() (string, netip.Addr) { return "till", netip.MustParseAddr("10.0.0.2") }
	for _, c := range []struct{ machine, task, want string }{
		{"127.0.1.1 till", "10.0.0.100 till\n10.0.0.100 db", "10.0.0.2 till\n10.0.0.100 db"},
		{"10.0.0.3 till", "10.0.0.1 db\n10.0.0.1 till.lan Till", "10.0.0.1 db\n10.0.0.3 till.lan Till"},
		{"127.0.1.1 till", "0.0.0.0 till", "0.0.0.0 till"},
		{"", "10.0.0.1 till", "10.0.0.1 till"},
	} {
		if err := os.WriteFile(hostsPath, []byte(c.machine), 0o644); err != nil {
			t.Fatal(err)
		}
		if got, err := s.UpdateHostAddress(c.task); err != nil || got != c.want {
			t.Errorf("%q on a machine with %q: got %q, %v; want %q", c.task, c.machine, got, err, c.want)
		}
	}
}
