package sitehealth

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/netmap"
	"muster/p2p/identity"
)

func shop() *netmap.Map {
	return &netmap.Map{
		Self:  "a",
		Nodes: map[netmap.NodeID]*netmap.Node{"a": {Site: "shop"}, "b": {Site: "shop"}, "hq": {Site: "hq"}},
		Services: map[string]*netmap.Service{"web": {Backends: []netmap.Backend{
			{Task: "1", Node: "a", State: netmap.Ready}, {Task: "2", Node: "b", State: netmap.Ready},
			{Task: "3", Node: "b", State: netmap.Unready}, {Task: "4", Node: "b", State: netmap.Draining},
			{Task: "5", Node: "hq", State: netmap.Ready},
		}}},
	}
}

// states returns the first letter of each backend's state.
func states(m *netmap.Map) (letters string) {
	for _, b := range m.Services["web"].Backends {
		letters += string(b.State[:1])
	}
	return letters
}

func TestBackendsFollowTheReportsOfTheirNodes(t *testing.T) {
	const unchanged = "rrudr"
	for name, tc := range map[string]struct {
		a, b string
		age  time.Duration // of b's report
		want string
	}{
		"unhealthy":              {b: `"2":false`, want: "ruudr"},
		"recovered":              {b: `"3":true`, want: "rrrdr"},
		"silent":                 {b: `"2":true`, age: time.Minute, want: "ruudr"},
		"draining":               {b: `"4":true`, want: unchanged},
		"another node's backend": {b: `"1":false,"5":false`, want: unchanged},
		"the site's last":        {a: `"1":false`, b: `"2":false`, want: unchanged},
		"malformed":              {b: `"2":0`, want: unchanged},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, in := shop(), inbox{log: slog.New(slog.DiscardHandler), latest: map[netmap.NodeID]received{}}
			report := func(node identity.PeerID, ready string) { in.receive(node, []byte(`{"ready":{`+ready+`}}`)) }
			report("b", tc.b)
			<-time.After(tc.age)
			report("a", tc.a)
			if got := states(correct(m, in.reports())); got != tc.want || states(m) != unchanged {
				t.Errorf("%s: got %s, want %s; the leader's map has %s", name, got, tc.want, states(m))
			}
		})
	}
}

func TestOnlyTheNodesOfASmallSiteConnect(t *testing.T) {
	m := shop()
	if got := fmt.Sprint(neighbors(m)); got != "map[b:[]]" {
		t.Errorf("got %s, want only b", got)
	}
	m.Scope = &netmap.Scope{Cells: 2}
	if got := neighbors(m); len(got) > 0 {
		t.Errorf("a node with a part of a large site connects to %d others", len(got))
	}
	m.Scope = nil
	for i := range maxNodes {
		m.Nodes[netmap.NodeID(fmt.Sprint(i))] = &netmap.Node{Site: "shop"}
	}
	if got := neighbors(m); len(got) > 0 {
		t.Errorf("a node of a large site connects to %d others", len(got))
	}
}

func TestSavedCorrectionDoesNotHideTheLastBackend(t *testing.T) {
	data, err := json.Marshal(correct(shop(), map[netmap.NodeID]Report{"b": {Ready: map[string]bool{"2": true}, silent: true}}))
	if err != nil {
		t.Fatal(err)
	}
	saved := &netmap.Map{}
	if err := json.Unmarshal(data, saved); err != nil {
		t.Fatal(err)
	}
	for ready, want := range map[bool]string{true: "ruudr", false: "rrudr"} {
		if got := states(correct(saved, map[netmap.NodeID]Report{"a": {Ready: map[string]bool{"1": ready}}})); got != want {
			t.Errorf("own backend ready: %v: got %s, want %s", ready, got, want)
		}
	}
}

func TestCorrectionsSurviveALookupAtAVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &inbox{latest: map[netmap.NodeID]received{"b": {Report: Report{Ready: map[string]bool{"2": true}}}}} // long ago
		versions, got := []*netmap.Map{shop(), shop()}, map[*netmap.Map]string{}
		round := 0
		cfg := Config{
			Map:     func() *netmap.Map { return versions[round] },
			Report:  func() Report { return Report{} },
			Apply:   func(original, corrected *netmap.Map) { got[original] = states(corrected) },
			Offline: func() bool { return round < len(versions) },
		}
		err := exchangeReports(t.Context(), cfg, in, func(context.Context, []byte) error {
			round++
			return nil
		})
		if err != nil || got[versions[1]] != "ruudr" {
			t.Errorf("the second map has the states %q, want ruudr; error %v", got[versions[1]], err)
		}
	})
}
