package apitypes

import "testing"

func TestHostnameDoesNotHideAbbreviatedPeerID(t *testing.T) {
	nodes := []NodeView{{Peer: "12D3KooWabcdefgh", Name: "office"}, {Peer: "12D3KooWxyz", Name: "shop", Hostname: "abcdefgh"}}
	if got, err := ResolveNode(nodes, NodeView.Identifiers, "…abcdefgh"); err == nil {
		t.Errorf("selected %s, want an error for an ambiguous name", got.Name)
	}
}
