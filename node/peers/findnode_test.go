package peers

import (
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/apitypes"
)

func TestPickMatchesNamesAndIDs(t *testing.T) {
	list := []NodeIdentifiers{
		{Peer: "12D3KooWAAAA", Name: "köln", Hostname: "k1.example.org", Agent: "abc-S1", Address: "10.0.0.1"},
		{Peer: "12D3KooWBBBB", Name: "bonn", Hostname: "bonn", Agent: "abc-S11", Address: "10.0.0.2"},
		{Peer: "12D3KooWCCCC", Name: "bonn-2", Hostname: "Bonn", Agent: "abd-S2"}, // on the same machine as bonn
		{Peer: "12D3KooWDDDD", Name: "aachen", Hostname: "trier"},
		{Peer: "12D3KooWEEEE", Name: "trier", Hostname: "aachen"}, // name and hostname are swapped with the previous node
		{Peer: "12D3KooWFFFF", Name: "twin", Hostname: "t1"},
		{Peer: "12D3KooWGGGG", Name: "twin", Hostname: "t2"},
		{Peer: "12D3KooWHHHH", Name: "S2", Hostname: "h"},
	}
	self := func(c NodeIdentifiers) NodeIdentifiers { return c }
	for text, want := range map[string]string{
		"köln": "AAAA", "K1.example.org": "AAAA", "abc-S1": "AAAA", "-S1": "AAAA", "12D3KooWAAAA": "AAAA", "AAAA": "AAAA", "…ooWAAAA": "AAAA",
		"bonn": "BBBB", "S11": "BBBB", "bonn-2": "CCCC", "-S2": "CCCC", "S2": "HHHH", "t2": "GGGG",
	} {
		if got, err := apitypes.ResolveNode(list, self, text); err != nil || !strings.HasSuffix(string(got.Peer), want) {
			t.Errorf("apitypes.Pick(%q) = %v, %v; want the peer whose ID ends in %q", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"Bonn":   `"Bonn" matches 2 nodes; use one of these IDs:` + "\n  bonn at 10.0.0.2 agent abc-S11 peer 12D3KooWBBBB\n  bonn-2 host Bonn agent abd-S2 peer 12D3KooWCCCC",
		"aachen": "matches 2 nodes", "trier": "matches 2 nodes", "twin": "matches 2 nodes", "1": "matches 2 nodes",
		"nobody": `none is called "nobody"; there are:` + "\n  köln host k1.example.org at 10.0.0.1 agent abc-S1 peer 12D3KooWAAAA\n",
		"":       `none is called ""`, "D": `none is called "D"`, "DDD": `none is called "DDD"`, "…": `none is called ""`,
	} {
		got, err := apitypes.ResolveNode(list, self, text)
		if e := (*NameError)(nil); !errors.As(err, &e) || !strings.Contains(err.Error(), want) || got != (NodeIdentifiers{}) {
			t.Errorf("apitypes.Pick(%q) = %v, %v; want a NameError that contains %q", text, got, err, want)
		}
	}
	many := make([]NodeIdentifiers, apitypes.MaxChoices+5)
	if _, err := apitypes.ResolveNode(many, self, "nobody"); !strings.HasSuffix(err.Error(), "and 5 more: `muster node list` lists them") {
		t.Error(err)
	}
}

func TestRequestForTwoNodesIsRejected(t *testing.T) {
	r := httptest.NewRequest("POST", "/?node=a&node=b", nil)
	if err := new(Peers).serveOnNamedNode(nil, nil, r); err == nil || !strings.Contains(err.Error(), "node has 2 values") {
		t.Errorf("got error %v, want one about the repeated parameter", err)
	}
}
