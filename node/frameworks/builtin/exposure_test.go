package builtin

import (
	"net/netip"
	"testing"

	"muster/node/netmap"
)

func TestConfinedNodeCannotListItselfInKubernetesStatuses(t *testing.T) {
	for _, c := range []struct {
		node            netmap.Node
		label           string
		usable, trusted bool
	}{
		{netmap.Node{}, "", true, true},
		{netmap.Node{Confined: true, Ingress: true}, "", true, false},
		{netmap.Node{Confined: true, Unverified: true}, "", false, false},
		{netmap.Node{Confined: true}, "true", true, true},
	} {
		c.node.Machine = netip.MustParseAddr("192.0.2.1")
		if m, usable := exposureMachine(&c.node, c.label); usable != c.usable || m.Trusted != c.trusted {
			t.Errorf("%+v: got %+v, %t", c, m, usable)
		}
	}
}
