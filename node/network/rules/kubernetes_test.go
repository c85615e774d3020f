package rules

import (
	"net/netip"
	"testing"

	"muster/node/netmap"
)

func TestDownloadCannotReachLocalPodOfExposedService(t *testing.T) {
	pod := netip.MustParseAddrPort("10.0.0.5:80")
	m := &netmap.Map{
		Self: "a", Nodes: map[netmap.NodeID]*netmap.Node{"a": {Blocks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/24")}}},
		Services: map[string]*netmap.Service{
			"web": {Kubernetes: true, Backends: []netmap.Backend{{Node: "a", Address: pod.Addr(), Own: true}}},
		},
	}
	if !Blocks(m, "/shop/web", pod, false) {
		t.Error("the daemon may connect to a pod on a tenant's behalf")
	}
}
