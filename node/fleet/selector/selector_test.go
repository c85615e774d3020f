package selector

import (
	"encoding/json"
	"testing"
)

func TestMatches(t *testing.T) {
	shop := Node{Peer: "12D3KooWa", Name: "shop1", Pool: "shops", Labels: map[string]string{"country": "no"}}
	for _, c := range []struct {
		selector Selector
		node     Node
		want     bool
	}{
		{Selector{}, shop, true},
		{Selector{Nodes: []string{"hq", "shop1"}}, shop, true},
		{Selector{Nodes: []string{shop.Peer}}, shop, true},
		{Selector{Nodes: []string{shop.Peer}}, Node{Peer: "12D3KooWb", Name: shop.Peer}, false},
		{Selector{Nodes: []string{"shop1"}, Pools: []string{"default"}}, shop, false},
		{Selector{Pools: []string{"default"}}, Node{}, true},
		{Selector{Pools: []string{"all"}, Labels: shop.Labels}, shop, true},
		{Selector{Labels: map[string]string{"country": "no", "size": "big"}}, shop, false},
	} {
		if err := c.selector.Validate(); err != nil || c.selector.Matches(c.node) != c.want {
			t.Errorf("%v on %v: want %v; validation: %v", c.selector, c.node, c.want, err)
		}
	}
}

func TestValidateRejectsEmptyValues(t *testing.T) {
	for _, s := range []Selector{{Nodes: []string{""}}, {Pools: []string{""}}, {Labels: map[string]string{"a": ""}}} {
		if s.Validate() == nil {
			t.Errorf("%#v is accepted", s)
		}
	}
}

func TestPeerIDSelectsReplacement(t *testing.T) {
	if s := (Selector{Nodes: []string{"old"}}); !s.Matches(Node{Peer: "new", Predecessors: []string{"old"}}) {
		t.Errorf("%v does not match its replacement", s)
	}
}

func TestEmptyFieldNeverWidensSelection(t *testing.T) {
	for text, valid := range map[string]bool{
		`{}`: true, `{"pools": ["a"], "nodes": null}`: false, `{"nodes": ["a"], "pools": [], "labels": {}}`: true,
		`{"nodes": []}`: false, `{"pools": []}`: false, `{"labels": {}}`: false, `{"nodes": null}`: false, `null`: false,
		`{"pools": ["a"], "nodes": []}`: false, `{"pools": ["a"], "labels": {}}`: false,
		`{"pools": ["a"], "labels": null}`: false, `{"pools": null, "labels": {"a": "b"}}`: false,
		`{"labels": ""}`:          false,
		`{"labels": {"a": null}}`: false, `{"labels": {"a": "b", "a": "c"}}`: false,
		`{"pools": ["a"], "pools": ["b"]}`:                 false,
		`{"Pools": ["a"], "labels": {"a": "b", "b": "b"}}`: true,
		`{"pools": [], "labels": {"a": "b"}}`:              false, `{"pools": ["a"], "node": ["b"]}`: false,
	} {
		var s Selector
		err := json.Unmarshal([]byte(text), &s)
		if err == nil {
			err = s.Validate()
		}
		if (err == nil) != valid {
			t.Errorf("%s: got %v, want valid = %v", text, err, valid)
		}
	}
}
