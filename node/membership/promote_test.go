package membership

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/consensus"
	"muster/consensus/elect"
	"muster/node/peers"
	"muster/p2p/identity"
)

func TestCheckPromotable(t *testing.T) {
	alive := peers.MemberInfo{Name: "shop", Alive: true}
	for _, c := range []struct {
		member peers.MemberInfo
		label  string
		want   string
	}{
		{alive, "", "<nil>"},
		{peers.MemberInfo{Alive: true, Temporary: true}, "", "temporary"},
		{peers.MemberInfo{}, "", "not responding"},
		{alive, peers.LeavingLabel, "leaving"},
		{alive, peers.SuspendedLabel, "cannot open its state"},
	} {
		err := checkPromotable(c.member, map[string]string{c.label: "yes"})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// fakeMembership gets a certificate with the role that the leader has granted.
type fakeMembership struct{ role, granted string }

func (m *fakeMembership) Certificate() identity.Certificate {
	return identity.Certificate{Role: m.role}
}

func (m *fakeMembership) RenewCertificate(context.Context) error {
	m.role = m.granted
	return nil
}

func TestPromotionReceiverRestartsOnlyIfNodeWouldVote(t *testing.T) {
	for name, c := range map[string]struct {
		pinnedBy, granted string
		checkOnly         bool
		refusal           string
		restarts          bool
	}{
		"granted":     {granted: "any", restarts: true},
		"check":       {granted: "any", checkOnly: true},
		"not granted": {granted: "worker", refusal: "certificate with the role worker"},
		"own setting": {pinnedBy: "settings file", granted: "any", refusal: "settings file"},
	} {
		restarted := false
		receiver := PromotionReceiver{
			Membership: &fakeMembership{"worker", c.granted}, Role: func() string { return "worker" },
			PinnedBy: c.pinnedBy, Restart: func() error { restarted = true; return nil },
		}
		order := promotionOrder{CheckOnly: c.checkOnly}
		response, err := receiver.serveOrder(httptest.NewRequest("POST", "/", nil), order)
		if err != nil {
			t.Fatal(err)
		}
		got := response.(promotionResponse).Refusal
		if restarted != c.restarts || !strings.Contains(got, c.refusal) || (got == "") != (c.refusal == "") {
			t.Errorf("%s: got the refusal %q, restarted: %v", name, got, restarted)
		}
	}
	if got := (PromotionReceiver{}).refusal(); !strings.Contains(got, "cannot restart") {
		t.Errorf("a daemon that cannot restart: got the refusal %q", got)
	}
}

func TestExplainQuorumRole(t *testing.T) {
	// Each letter is a node, and p is the promoted one.
	for _, c := range []struct {
		voters, standbys, others string
		relayed, down            bool
		role, reason             string
	}{
		{voters: "abp", role: "voter"},
		{voters: "a", standbys: "p", role: "standby", reason: "To get 3 voters, promote or add one more"},
		{voters: "a", standbys: "bp", role: "standby", reason: "still changing"},
		{voters: "abc", others: "p", role: "eligible", reason: "still changing"},
		{voters: "abc", standbys: "p", role: "standby", reason: "replaces a voter"},
		{voters: "abc", standbys: "p", relayed: true, role: "standby", reason: "NAT"},
		{voters: "abc", standbys: "p", down: true, role: "standby", reason: "not responding"},
		{voters: "abc", standbys: "de", others: "p", role: "eligible", reason: "enough voters and standbys"},
	} {
		status := consensus.Status{Node: "a"}
		var nodes []elect.Node
		for id := range strings.SplitSeq(c.voters+c.standbys+c.others, "") {
			nodes = append(nodes, elect.Node{
				ID: id, Eligible: true, Voters: 3, Alive: id != "p" || !c.down, Relayed: id == "p" && c.relayed,
			})
			if strings.Contains(c.voters, id) {
				status.Voters = append(status.Voters, consensus.Member{ID: id})
			} else if strings.Contains(c.standbys, id) {
				status.Standbys = append(status.Standbys, consensus.Member{ID: id})
			}
		}
		if role, reason := explainQuorumRole("p", status, nodes); role != c.role || !strings.Contains(reason, c.reason) {
			t.Errorf("%+v: got %s, %q", c, role, reason)
		}
	}
}
