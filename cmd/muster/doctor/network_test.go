package doctor

import (
	"net/netip"
	"slices"
	"testing"

	"muster/node/ingress"
	"muster/node/network/diagnose"
	"muster/node/peers"
)

func TestEvaluateNetwork(t *testing.T) {
	view := peers.NodesView{Nodes: []peers.NodeView{
		{Peer: "A", Name: "a", Self: true}, {Peer: "B", Name: "b"}, {Peer: "C", Name: "c", NoTasks: true},
	}}
	broken := []diagnose.Problem{{Check: "tunnel", Verdict: diagnose.Failed, What: "broken"}}
	const healthy = "ok: this node is 10.213.0.1, in a network of 3 nodes"
	for want, change := range map[string]func(s []diagnose.Status){
		healthy: func(s []diagnose.Status) {
			s[2].Enabled, s[0].Map.Exposed, s[1].Ingress = false, 1, &ingress.Status{}
		},
		"ok: off: loopback": func(s []diagnose.Status) { s[0].Enabled, s[1].Enabled, s[2].Enabled = false, false, false },

		"warning: b: outside the cluster network: loopback": func(s []diagnose.Status) { s[1].Enabled = false },
		"warning: b: broken":    func(s []diagnose.Status) { s[1].Problems = broken },
		"trouble: a, b: broken": func(s []diagnose.Status) { s[0].Problems, s[1].Problems = broken, broken },

		"warning: no node is an ingress node, but services are exposed (2)": func(s []diagnose.Status) {
			s[1].Map.Exposed = 2
		},
	} {
		all := []diagnose.Status{{Peer: "A", Node: "a"}, {Peer: "B", Node: "b"}, {Peer: "C", Node: "c"}}
		for i := range all {
			all[i].Enabled, all[i].Off, all[i].Address = true, "loopback", netip.MustParseAddr("10.213.0.1")
			all[i].Map = diagnose.MapStatus{Current: true, Nodes: 3}
		}
		change(all)
		var got []string
		for _, f := range evaluateNetwork(peers.Everyone[diagnose.Status]{Nodes: all}, view) {
			got = append(got, string(f.Verdict)+": "+f.What)
		}
		if !slices.Equal(got, []string{want}) {
			t.Errorf("findings = %q, want %q", got, want)
		}
	}
}
