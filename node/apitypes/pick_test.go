package apitypes

import "testing"

func TestHostnameDoesNotHideAbbreviatedPeerID(t *testing.T) {
	nodes := []NodeView{{Peer: "12D3KooWabcdefgh", Name: "office"}, {Peer: "12D3KooWxyz", Name: "shop", Hostname: "abcdefgh"}}
	if got, err := ResolveNode(nodes, NodeView.Identifiers, "…abcdefgh"); err == nil {
		t.Errorf("selected %s, want an error for an ambiguous name", got.Name)
	}
}

func TestConfinedNodeCannotCaptureAnotherNodesIdentifiers(t *testing.T) {
	office := NodeView{Peer: "12D3KooWabcdefgh", Name: "office", Hostname: "hq", AgentID: "17-ab-S3"}
	for _, c := range []struct {
		shop       NodeView
		text, want string // want is empty if the text is ambiguous
	}{
		{NodeView{Hostname: "s3"}, "S3", ""},
		{NodeView{Name: "S3", Hostname: "S3"}, "S3", ""},
		{NodeView{Name: "efgh"}, "efgh", ""},
		{NodeView{AgentID: "ab-S3"}, "ab-S3", ""},
		{NodeView{AgentID: "17-ab-S3"}, "17-ab-S3", "office"},
		{NodeView{Hostname: "office"}, "office", "office"},
		{NodeView{Hostname: "HQ"}, "hq", "office"},
		{NodeView{AgentID: "-Shq"}, "hq", "office"},
		{NodeView{Name: "shop", Hostname: "till"}, "till", "shop"},
		{NodeView{Name: "shop", AgentID: "17-ab-S4"}, "S4", "shop"},
	} {
		c.shop.Peer, c.shop.Confined = "12D3KooWxyz", true
		got, err := ResolveNode([]NodeView{c.shop, office}, NodeView.Identifiers, c.text)
		if got.Name != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%q with the worker %s: got %q, %v; want %q", c.text, c.shop.Identifiers(), got.Name, err, c.want)
		}
	}
}
