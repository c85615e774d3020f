package network

import (
	"cmp"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"muster/isolate"
	"muster/isolate/isolatetest"
	"muster/offers/mesos"
)

func TestNameServersOnLoopbackAreReplaced(t *testing.T) {
	dir := t.TempDir()
	before := resolvConfPaths
	t.Cleanup(func() { resolvConfPaths = before })
	resolvConfPaths = []string{filepath.Join(dir, "first"), filepath.Join(dir, "second")}
	for name, c := range map[string]struct{ first, second, want string }{
		"ordinary":         {"nameserver 10.0.0.1\nsearch a b\n", "nameserver 10.0.0.2\n", "nameserver 10.0.0.1\nsearch a b\n"},
		"systemd's":        {"# x\nnameserver 127.0.0.53\nsearch a\noptions edns0\n", "nameserver 10.0.0.2\nsearch c\n", "nameserver 10.0.0.2\nsearch a\noptions edns0\n"},
		"some of them":     {"nameserver ::1\nnameserver 10.0.0.1\n", "nameserver 10.0.0.2\n", "nameserver 10.0.0.1\n"},
		"none is left":     {"nameserver 127.0.0.1\nsearch a\n", "", "search a\n"},
		"link-local":       {"nameserver fe80::1%eth0\n", "", "nameserver fe80::1%eth0\n"},
		"domain and trash": {"domain d\nnameserver\nnameserver x\n", "", "domain d\n"},
	} {
		for i, text := range []string{c.first, c.second} {
			if err := os.WriteFile(resolvConfPaths[i], []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := hostDNS()
		if err != nil || string(got.text()) != c.want {
			t.Errorf("%s: %q, %v, want %q", name, got.text(), err, c.want)
		}
	}
}

func TestClusterDNSIsTheOnlyNameServer(t *testing.T) {
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	before := resolvConfPaths
	t.Cleanup(func() { resolvConfPaths = before })
	resolvConfPaths = []string{filepath.Join(dir, "machine")}
	machine := "nameserver 10.0.0.1\nnameserver 10.0.0.2\nsearch a\noptions rotate ndots:2\n"
	if err := os.WriteFile(resolvConfPaths[0], []byte(machine), 0o644); err != nil {
		t.Fatal(err)
	}
	s, err := New(Config{Dir: filepath.Join(dir, "networks"), Resolver: func(gateway netip.Addr) netip.Addr {
		return cmp.Or(gateway, netip.MustParseAddr("127.0.0.153"))
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		id, parent      isolate.ID
		container, want string
	}{
		{"host", "", `type: MESOS`, "127.0.0.153\nsearch a"},
		{"host.nested", "host", `type: MESOS`, "127.0.0.153\nsearch a"},
		{"search", "", `type: DOCKER docker { image: "x" parameters { key: "dns-search" value: "b" } }`,
			"127.0.0.153\nsearch b"},
		{"bridged", "", `type: MESOS network_infos { name: "muster" }`, "172.30.0.1\nsearch a"},
	} {
		spec := &isolate.Spec{ID: c.id, Parent: c.parent, Container: &mesos.ContainerInfo{}}
		err := errors.Join(prototext.Unmarshal([]byte(c.container), spec.Container), s.Prepare(t.Context(), spec))
		if err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(spec.Network.Files["resolv.conf"])
		if want := "nameserver " + c.want + "\noptions ndots:2\n"; err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", c.id, got, err, want)
		}
		if err := s.Cleanup(t.Context(), c.id); err != nil {
			t.Error(err)
		}
	}
}
