package directory

import (
	"encoding/json"
	"testing"
	"time"

	"muster/p2p/identity"
)

// Nodes of the previous release must be able to read announcements.
func TestAnnouncementJSONIsStable(t *testing.T) {
	some, one := []byte{1}, []identity.PeerID{"a"}
	for want, a := range map[string]Announcement{
		`{"cluster":"c","peer":"a","sequence":2,"record":{"name":"n","api":"x","agent_api":"y","version":"v","started":"1970-01-01T00:00:01Z","labels":{"zone":"z"}},"addresses":["/ip4/1.2.3.4/tcp/1"],"reach":"direct","trusts":1}`: {
			Cluster: "c", Peer: "a", Sequence: 2, Addresses: []string{"/ip4/1.2.3.4/tcp/1"}, Reach: ReachDirect, Trusts: 1, Raw: some, Signer: new(identity.Certificate),
			Record: &Record{Name: "n", API: "x", AgentAPI: "y", Version: "v", Started: time.Unix(1, 0).UTC(), Labels: map[string]string{"zone": "z"}},
		},
		`{"cluster":"c","peer":"a","sequence":3,"leadership":{"term":4,"leader":"a","voters":["a"],"removed_sum":"AQ==","warrant":"AQ==","epoch":5,"mandate":"AQ==","handover":"AQ==","issuing":6,"retirement":"AQ=="}}`: {
			Cluster: "c", Peer: "a", Sequence: 3,
			Leadership: &Leadership{Term: 4, Leader: "a", Voters: one, Removed: one, RemovedSum: some, Warrant: some, Epoch: 5, Mandate: some, Handover: some, Issuing: 6, Retirement: some},
		},
	} {
		if got, err := json.Marshal(a); string(got) != want || err != nil {
			t.Errorf("got  %s, %v\nwant %s", got, err, want)
		}
	}
}

func TestRecordThatCannotBeEncodedIsRejected(t *testing.T) {
	var r Record
	err := json.Unmarshal([]byte(`{"name":"n","started":"2026-01-01T00:00:00+24:00"}`), &r)
	if err == nil && CheckRecord(&r, nil) == nil {
		_, err = json.Marshal(r)
		t.Errorf("the record was accepted, and encoding it returns %v", err)
	}
}
