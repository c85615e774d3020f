package directory

import (
	"testing"
	"time"

	"muster/p2p/identity"
)

func TestNamedFollowsRenamesAndRemovals(t *testing.T) {
	now := time.Unix(10000, 0)
	d := New("me", time.Second)
	publish := func(p identity.PeerID, name string) {
		t.Helper()
		now = now.Add(time.Second)
		a := recorded(p, now, name)
		a.Record.Labels = map[string]string{HostLabel: "host-" + string(p)}
		a.Addresses = []string{"/ip4/10.0.0.1/tcp/5055", "/ip4/10.0.0.1/udp/5055/quic-v1", "/ip4/10.0.0.9/tcp/1/p2p-circuit"}
		if _, err := d.Apply(a, now); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(counts map[string]int) {
		t.Helper()
		for name, want := range counts {
			if got := d.FindByName(name); len(got) != want {
				t.Errorf("Named(%q) = %v, want %d members", name, got, want)
			}
		}
	}
	publish("a", "Web")
	publish("b", "web")
	expect(map[string]int{"WEB": 2, "host-a": 1, "10.0.0.1": 2, "10.0.0.9": 0, "": 0})
	publish("a", "db")
	d.DeleteRecords([]identity.PeerID{"b"})
	expect(map[string]int{"web": 0, "db": 1, "host-b": 0, "10.0.0.1": 1})
}
