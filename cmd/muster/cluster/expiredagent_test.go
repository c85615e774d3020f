package cluster

import (
	"testing"

	"muster/node/apitypes"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

func TestAgentWithoutRecordIsFoundOnlyIfUnambiguous(t *testing.T) {
	type members = []apitypes.MemberInfo
	type volumes = []marathon.VolumeSet
	on := func(agent, host, state string) marathon.VolumeSet {
		return marathon.VolumeSet{AgentID: agent, Host: host, State: state, Index: new(0)}
	}
	shop, old := apitypes.MemberInfo{Peer: "p", Name: "shop"}, on("old", "shop", storage.Waiting)
	for name, c := range map[string]struct {
		volumes volumes
		others  members
		want    string
		fails   bool
	}{
		"two volumes":  {volumes: volumes{old, on("old", "shop", storage.Spare)}, want: "old"},
		"other host":   {volumes: volumes{on("old", "office", storage.Waiting)}},
		"already gone": {volumes: volumes{on("old", "shop", storage.Lost)}},
		"replacement has joined": {
			volumes: volumes{old, on("new", "shop", storage.InUse)},
			others:  members{{Peer: "q", Hostname: "shop", AgentID: "new"}}, want: "old",
		},
		"two agents":  {volumes: volumes{old, on("older", "shop", storage.Waiting)}, fails: true},
		"two members": {volumes: volumes{old}, others: members{{Peer: "q", Name: "shop"}}, fails: true},
	} {
		got, err := agentOfVolumes(c.volumes, append(c.others, shop), shop)
		if got.ID != c.want || (err != nil) != c.fails {
			t.Errorf("%s: got %q and the error %v, want %q", name, got.ID, err, c.want)
		}
	}
}
