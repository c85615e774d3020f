package network

import (
	"net/netip"
	"testing"

	"muster/node/netmap"
	"muster/offers/registry"
)

func (c *testCluster) admitWorker(id string) {
	member := &registry.AdmitMember{PeerId: &id, Name: &id, Role: new(registry.RoleWorker)}
	c.commit(&registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: member}})
	agent := &registry.AdmitAgent{Agent: agentInfo(id), PeerId: &id}
	c.commit(&registry.Op{Op: &registry.Op_AdmitAgent{AdmitAgent: agent}})
}

func TestConfinedNodeCannotRemoveAVIPByClaimingItsAddress(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		c.admitWorker("shop")
		f, _ := c.follow(&netmap.Map{Self: "shop"}, true)
		c.launch("shop", "192.168.1.10:80")
		if m := mapOf(f); m.Local().Confined || len(m.Services) != 0 {
			c.Fatalf("in an unsecured cluster, got %+v and the services %v", m.Local(), m.Services)
		}
		c.commit(registry.SecureOp())
		c.settle()
		if m := mapOf(f); !m.Local().Confined || len(m.Services) != 1 {
			c.Errorf("in a secured cluster, got %+v and the services %v", m.Local(), m.Services)
		}
	})
}

func TestConfinedNodeOutsideTheNetworkMustConnectFromItsAddress(t *testing.T) {
	runCluster(t, func(c *testCluster) {
		a := c.join("a")
		c.admitWorker("shop")
		c.commit(registry.SecureOp())
		announced := netip.MustParseAddr("192.168.1.20")
		for want, observed := range []netip.Addr{announced.Next(), announced} {
			c.Read(func(*registry.State) { c.machineIP, c.remoteIP = announced, observed })
			c.launch("shop", "/web:80")
			if got := mapOf(a).Services; len(got) != want {
				c.Errorf("connected from %s: got the services %v, want %d", observed, got, want)
			}
		}
	})
}

func TestVerifiedAddressOfRemovedNodeIsDeleted(t *testing.T) {
	w := newWorld(t)
	w.commit(registry.SecureOp())
	w.admit("shop", registry.RoleWorker, nil)
	w.update()
	m := w.builder.nodes.members["shop"]
	before := m.verified
	w.commit(&registry.Op{Op: &registry.Op_RemoveMember{RemoveMember: &registry.RemoveMember{PeerId: new("shop")}}})
	w.update()
	if !before.IsValid() || m.verified.IsValid() {
		t.Errorf("the verified address is %v before the removal and %v after it", before, m.verified)
	}
}
