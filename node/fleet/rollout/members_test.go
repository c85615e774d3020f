package rollout

import (
	"strconv"
	"testing"
	"time"

	"muster/consensus"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
	"muster/node/peers"
	"muster/offers/registry"
	"muster/p2p/directory"
)

func TestVoterCountsOnlyIfCaughtUpAndWithoutFault(t *testing.T) {
	now := time.Unix(1e9, 0)
	quorum := consensus.Status{Node: "leader", Voters: []consensus.Member{
		{ID: "leader"}, {ID: "good", LastContact: now}, {ID: "faulty", LastContact: now},
		{ID: "behind", LastContact: now, Lag: maxLag + 1}, {ID: "unresponsive", LastContact: now.Add(-maxContactAge)},
	}}
	for i, v := range quorum.Voters {
		d := directory.Node{Alive: true}
		if v.ID == "faulty" {
			d.Labels = map[string]string{peers.FaultLabel: "its disk is full"}
		}
		if m := describeMember(selector.Node{Peer: v.ID}, d, quorum, now); m.InSync != (i < 2) || m.Role < waves.Voter {
			t.Errorf("got %+v", m)
		}
	}
}

func TestMemberIsOutdatedIfKnownToRunThePreviousRelease(t *testing.T) {
	previous, current := strconv.Itoa(registry.PreviousKind()), strconv.Itoa(registry.NewestKind())
	for name, c := range map[string]struct {
		labels            map[string]string
		outdated, onTrial bool
	}{
		"previous": {labels: map[string]string{peers.KindsLabel: previous}, outdated: true},
		"current":  {labels: map[string]string{peers.KindsLabel: current}},
		"unknown":  {},
		"trial of a binary": {
			labels: map[string]string{peers.KindsLabel: previous, ConsentLabel: OnTrial}, onTrial: true,
		},
	} {
		d := directory.Node{Labels: c.labels}
		m := describeMember(selector.Node{Peer: "a"}, d, consensus.Status{}, time.Time{})
		if m.Outdated != c.outdated || m.OnTrial != c.onTrial {
			t.Errorf("%s: got %+v", name, m)
		}
	}
}

func TestTargetNamesNodes(t *testing.T) {
	f := Facts{Members: []Member{{Peer: "id", Name: "shop"}}}
	s := selector.Selector{Nodes: []string{"id", "hq"}}
	if got := f.WithNames(s).String(); got != "node shop or hq" || s.Nodes[0] != "id" {
		t.Errorf("got %q from %v", got, s)
	}
}
