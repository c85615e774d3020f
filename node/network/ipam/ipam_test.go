package ipam

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"muster/node/netmap"
)

func prefixes(texts ...string) (out []netip.Prefix) {
	for _, text := range texts {
		out = append(out, netip.MustParsePrefix(text))
	}
	return out
}

func report(name string, routes ...string) Report {
	key := sha256.Sum256([]byte(name))
	return Report{
		Name: name, Key: key[:], Machine: netip.MustParseAddr("192.168.1.10"), Needs: 1, Routes: prefixes(routes...),
		Endpoints: []netip.AddrPort{netip.MustParseAddrPort("192.168.1.10:5055")},
	}
}

func load(t rapid.TB, entries map[string][]byte, pool string) *State {
	t.Helper()
	prefix, _ := netip.ParsePrefix(pool) // an empty string yields the zero prefix, which selects the default pools
	s, err := Load(entries, prefix)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func register(t rapid.TB, s *State, r Report, observed string) *netmap.Node {
	t.Helper()
	ip, _ := netip.ParseAddr(observed) // an empty string yields the zero address, which means unknown
	if err := s.Register(netmap.NodeID(r.Name), r, ip); err != nil {
		t.Fatalf("Register(%s) failed: %v", r.Name, err)
	}
	return s.Nodes()[netmap.NodeID(r.Name)]
}

func TestFirstBlockAvoidsTheRoutesOfMembers(t *testing.T) {
	for _, c := range []struct {
		pool   string
		routes []string
		want   string
	}{
		{want: "10.213.0.0/24"},
		{routes: []string{"10.213.7.0/24", "10.214.0.0/16"}, want: "10.215.0.0/24"},
		{routes: []string{"10.208.0.0/12", "10.224.0.0/11"}, want: "10.192.0.0/24"},
		{routes: []string{"10.0.0.0/8"}, want: "172.24.0.0/24"},
		{routes: []string{"10.0.0.0/8", "172.16.0.0/12"}, want: "198.18.0.0/24"},
		{pool: "10.64.0.0/16", routes: []string{"10.0.0.0/8", "10.64.3.0/24"}, want: "10.64.32.0/24"},
	} {
		n := register(t, load(t, nil, c.pool), report("a", c.routes...), "")
		if got := n.Blocks[0].String(); got != c.want {
			t.Errorf("with pool %q and routes %v, the first block is %s, want %s", c.pool, c.routes, got, c.want)
		}
	}
}

func TestRegisterRejectsInvalidReports(t *testing.T) {
	s := load(t, nil, "")
	register(t, s, report("a"), "")
	for want, change := range map[string]func(*Report){
		`node "a" has the same tunnel key`: func(r *Report) { r.Key = report("a").Key },
		"key has 3 bytes":                  func(r *Report) { r.Key = r.Key[:3] },
		"needs 65 address blocks":          func(r *Report) { r.Needs = MaxBlocks + 1 },
		"all of them IPv4":                 func(r *Report) { r.Routes = prefixes("fd00::/8") },
		"set cluster_network_range":        func(r *Report) { r.Routes = prefixes("0.0.0.0/1", "128.0.0.0/1") },
	} {
		r := report("b")
		change(&r)
		if err := s.Register("b", r, netip.Addr{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Register() = %v, want an error that contains %q", err, want)
		}
		if s.Nodes()["b"] != nil {
			t.Errorf("the node is in the network after a report that should fail with %q", want)
		}
	}
}

func TestSites(t *testing.T) {
	s := load(t, nil, "")
	at := func(name, lan, observed string) {
		r := report(name)
		if r.LAN = lan; name != "east2" {
			r.Machine = netip.AddrFrom4([4]byte{192, 168, 1, name[0]})
		}
		register(t, s, r, observed)
	}
	same := func(a, b netmap.NodeID) bool { return s.Nodes()[a].Site == s.Nodes()[b].Site }
	at("east1", "router 1", "203.0.113.1")
	at("east2", "router 1", "192.168.1.10") // a leader at the same site sees the node's private address
	at("west", "router 2", "203.0.113.2")
	if !same("east1", "east2") || same("east1", "west") {
		t.Error("expected the nodes behind one router, and only those, to share a site")
	}
	at("east1", "", "")
	if !same("east1", "east2") {
		t.Error("a node changed its site when its router stopped responding")
	}
	at("north", "router 2", "203.0.113.3")
	if same("west", "north") {
		t.Error("nodes behind different NATs share a site because their routers have the same MAC address")
	}
	if want := netip.MustParseAddrPort("203.0.113.1:5055"); !slices.Contains(s.Nodes()["east1"].Endpoints, want) {
		t.Errorf("endpoints = %v, want them to include the NAT's address %s", s.Nodes()["east1"].Endpoints, want)
	}
}

func TestNodeGetsItsBlockBackAfterRestore(t *testing.T) {
	r := report("a")
	r.Holds = prefixes("10.213.9.0/24")
	if got := register(t, load(t, nil, ""), r, "").Blocks; !slices.Equal(got, r.Holds) {
		t.Errorf("blocks = %v, want those that the node is using, %v", got, r.Holds)
	}
}

func TestIdleVIPsAreEvictedOldestFirstAndReusedLast(t *testing.T) {
	s, now := load(t, nil, ""), time.Unix(1e9, 0)
	never := func(string) bool { return false }
	oldest, _ := s.VIP("oldest")
	s.MarkIdle(never, now)
	for i := range maxIdleVIPs {
		if _, err := s.VIP(fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
	}
	s.MarkIdle(never, now.Add(time.Hour))
	if n := testing.AllocsPerRun(10, func() { s.MarkIdle(never, now.Add(2*time.Hour)) }); n > 0 {
		t.Errorf("MarkIdle allocates %v times although nothing has changed", n)
	}
	idle := slices.Collect(s.IdleVIPs())
	if len(idle) != maxIdleVIPs || slices.ContainsFunc(idle, func(v IdleVIP) bool { return v.Name == "oldest" }) {
		t.Errorf("%d idle names remain, want %d without the oldest", len(idle), maxIdleVIPs)
	}
	if len(s.usedVIP) != maxIdleVIPs {
		t.Errorf("%d addresses are in use, want %d", len(s.usedVIP), maxIdleVIPs)
	}
	if next, _ := s.VIP("new"); next == oldest {
		t.Errorf("the released address %s was reused although unused ones are left", oldest)
	}
}

func TestStoredVIPsKeepTheirFormat(t *testing.T) {
	const idle = `{"address":"10.64.0.1","idle_since":"2026-01-02T03:04:05.000000006Z"}`
	s := load(t, map[string][]byte{"vip/a": []byte(idle)}, "")
	loaded := slices.Collect(s.IdleVIPs())
	if _, err := s.VIP("a"); err != nil || len(loaded) != 1 {
		t.Fatalf("got idle names %v and error %v, want one name", loaded, err)
	}
	for _, want := range []string{`{"address":"10.64.0.1"}`, idle} {
		if got, err := s.Changes(); err != nil || string(got["vip/a"]) != want {
			t.Errorf("Changes() = %s, %v; want %s", got, err, want)
		}
		s.MarkIdle(func(string) bool { return false }, loaded[0].Since)
	}
	if _, err := Load(map[string][]byte{"vip/a": []byte("{}")}, netip.Prefix{}); err == nil {
		t.Error("a virtual IP without an address was loaded")
	}
}

// TestRandomHistories checks that addresses are unique and stable, also when a new leader loads the stored entries.
func TestRandomHistories(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		pool := rapid.SampledFrom([]string{"", "10.64.0.0/20"}).Draw(t, "pool")
		s, stored := load(t, nil, pool), map[string][]byte{}
		blocks, vips := map[netmap.NodeID][]netip.Prefix{}, map[string]netip.Addr{}
		name := rapid.StringMatching("[a-h]")
		t.Repeat(map[string]func(*rapid.T){
			"register": func(t *rapid.T) {
				r := report(name.Draw(t, "node"))
				r.Needs = rapid.IntRange(1, 4).Draw(t, "needs")
				if err := s.Register(netmap.NodeID(r.Name), r, netip.Addr{}); err != nil && !errors.Is(err, ErrExhausted) {
					t.Fatal(err)
				}
			},
			"withdraw": func(t *rapid.T) { s.Withdraw(netmap.NodeID(name.Draw(t, "node"))) },
			"remove": func(t *rapid.T) {
				removed := netmap.NodeID(name.Draw(t, "node"))
				s.RemoveMember(removed)
				delete(blocks, removed)
			},
			"vip": func(t *rapid.T) {
				service := name.Draw(t, "service")
				ip, err := s.VIP(service)
				if err != nil {
					return // the pool is exhausted
				}
				if old, known := vips[service]; known && old != ip {
					t.Fatalf("the VIP of %s changed from %s to %s", service, old, ip)
				}
				vips[service] = ip
			},
			"idle": func(*rapid.T) { s.MarkIdle(func(string) bool { return false }, time.Unix(1e9, 0)) },
			"fail over": func(t *rapid.T) {
				changes, err := s.Changes()
				if err != nil {
					t.Fatal(err)
				}
				maps.Copy(stored, changes)
				maps.DeleteFunc(stored, func(_ string, value []byte) bool { return value == nil })
				next := load(t, stored, pool)
				addresses := cmpopts.EquateComparable(netip.Prefix{}, netip.Addr{}, netip.AddrPort{})
				if diff := cmp.Diff(s.Nodes(), next.Nodes(), addresses); diff != "" {
					t.Fatalf("the nodes differ after loading the entries:\n%s", diff)
				}
				s = next
			},
			"": func(t *rapid.T) { checkAddresses(t, s, blocks, vips) },
		})
	})
}

// checkAddresses checks that s still has the addresses that it allocated earlier. It also records newly allocated
// blocks for later checks.
func checkAddresses(t *rapid.T, s *State, blocks map[netmap.NodeID][]netip.Prefix, vips map[string]netip.Addr) {
	for id, n := range s.Nodes() {
		if old := blocks[id]; len(n.Blocks) < len(old) || !slices.Equal(n.Blocks[:len(old)], old) {
			t.Fatalf("the blocks of %s changed from %v to %v", id, old, n.Blocks)
		}
		blocks[id] = n.Blocks
	}
	all := slices.Concat(slices.Collect(maps.Values(blocks))...)
	for _, ip := range vips {
		all = append(all, netip.PrefixFrom(ip, 32))
	}
	for i, p := range all {
		if slices.ContainsFunc(all[:i], p.Overlaps) || !s.Ranges().Contains(p.Addr()) {
			t.Fatalf("%s is allocated twice or lies outside the ranges %v", p, s.Ranges())
		}
	}
}

func TestNodeCannotClaimAnotherNodesBlock(t *testing.T) {
	s, claim := load(t, nil, ""), report("b")
	owned := register(t, s, report("a"), "").Blocks
	claim.Holds = owned
	if got := register(t, s, claim, "").Blocks; len(got) != 1 || got[0] == owned[0] {
		t.Errorf("got %v, want one block other than %v", got, owned)
	}
}

func BenchmarkRegister5000Nodes(b *testing.B) {
	for b.Loop() {
		s := load(b, nil, "")
		for i := range 5000 {
			r := report(fmt.Sprint(i), fmt.Sprintf("192.168.%d.0/24", i%250))
			if err := s.Register(netmap.NodeID(r.Name), r, netip.Addr{}); err != nil {
				b.Fatal(err)
			}
		}
	}
}
