package volumeclient

import (
	"strings"
	"testing"

	"muster/node/apitypes"
	"muster/node/frameworks/services/marathon"
	"muster/node/frameworks/storage"
)

func TestLiveGroupVolumeGetsTheInstanceIDOfItsHost(t *testing.T) {
	var all inventory
	for _, host := range []string{"a", "b"} {
		for _, name := range []string{"compose/data", "other"} {
			v := Stored{host: host}
			v.Kind, v.Owner, v.ID, v.Lineage = apitypes.GroupVolume, "/shop", name, name+" on "+host
			all.Volumes = append(all.Volumes, v)
		}
	}
	got := all.ofGroupVolume(storage.GroupVolumeID("/shop", "compose/data"), []marathon.VolumeSet{
		{InstanceID: "live", Host: "a", Index: new(0), State: storage.InUse},
		{InstanceID: "standby", Host: "b", State: storage.Standby},
	})
	if len(got) != 1 || got[0].Instance != "live" || got[0].Lineage != "compose/data on a" {
		t.Errorf("got %+v", got)
	}
}

func TestIncompleteCopyIsRejectedWithoutARequest(t *testing.T) {
	var v Stored
	v.Owner, v.Incomplete = storage.GroupVolumeID("/shop", "compose/data"), true
	if err := v.Undelete(nil, nil); err == nil || !strings.Contains(err.Error(), "volume show /shop/compose/data`") {
		t.Errorf("got %v", err)
	}
}
