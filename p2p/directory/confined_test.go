package directory

import (
	"maps"
	"testing"
	"time"

	"muster/p2p/identity"
)

func TestConfinedMemberCannotClaimAnotherNodesIdentifiers(t *testing.T) {
	d, now, secured := New("me", time.Second), time.Unix(10000, 0), true
	d.Confine(func(role string) bool { return secured && role == "worker" })
	d.SetAgentOwners(map[string]identity.PeerID{"x-S1": "voter", "x-S2": "worker"})
	publish := func(role, certified string, labels map[string]string) Node {
		now = now.Add(time.Second)
		a := recorded(identity.PeerID(role), now, "office-South")
		a.Signer, a.Record.Labels = &identity.Certificate{Name: certified, Role: role}, maps.Clone(labels)
		if _, err := d.Apply(a, now); err != nil {
			t.Fatal(err)
		}
		n, _ := d.Node(a.Peer)
		if !maps.Equal(a.Record.Labels, labels) {
			t.Errorf("reading the node has changed its record's labels to %v", a.Record.Labels)
		}
		return n
	}
	publish("voter", "office-South", nil)
	for _, c := range []struct{ label, claimed, want string }{
		{RoleLabel, "voter", "worker"},
		{AgentLabel, "x-S1", ""}, {AgentLabel, "x-S2", "x-S2"}, {AgentLabel, "x-S3", "x-S3"},
		{AgentLabel, "office-South", ""}, {AgentLabel, "voter", ""},
		{HostLabel, "OFFICE-south", ""}, {HostLabel, "shop", "shop"}, {HostLabel, "till", "till"},
	} {
		labels := map[string]string{c.label: c.claimed}
		secured = true
		if n := publish("worker", "shop", labels); !n.Confined || n.Name != "shop" || n.Labels[c.label] != c.want {
			t.Errorf("%+v: got %+v", c, n)
		}
		secured = false
		if n := publish("worker", "shop", labels); n.Confined || n.Name == "shop" || !maps.Equal(n.Labels, labels) {
			t.Errorf("%+v in an unsecured cluster: got %+v, want the record unchanged", c, n)
		}
	}
}
