package volumeclient

import (
	"testing"

	"muster/node/apitypes"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
)

func groupEntry(name, entry string) Stored {
	volume := apitypes.Volume{Kind: apitypes.GroupVolume, Owner: "/shop", ID: name}
	return Stored{Node: "a", host: "a", Volume: volume, Entry: entry}
}

func TestCopyOfGroupVolumeMatchesOnlyItsOwnTrashEntry(t *testing.T) {
	retained := volumesOf(marathon.VolumeSet{
		ServiceID: "/shop/@files", Volumes: []marathon.LocalVolume{{}},
		InstanceID: placement.InstanceID("/shop/@files", "4f1c09ab-1111-4111-8111-111111111111"),
	})[0]
	for name, want := range map[string]bool{
		"files~4f1c09ab": true, "files~00000000": false, "other~4f1c09ab": false, "files": false,
	} {
		if got := retained.sameVolume(groupEntry(name, "1")); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
	if !groupEntry("files~4f1c09ab", "1").hasName("4f1c09ab") {
		t.Error("the copy has lost its ID in the trash")
	}
}

func TestUndeleteOfGroupOmitsTheCopiesOfItsVolumes(t *testing.T) {
	all := inventory{Volumes: []Stored{
		groupEntry("files", "1"), groupEntry("files~4f1c09ab", "2"), groupEntry("lost~4f1c09ac", "3"),
	}}
	got, err := all.selectEntries("shop")
	if err != nil || len(got) != 2 || got[0].Entry != "1" || got[1].Entry != "3" {
		t.Errorf("got %v and %v", got, err)
	}
}

func TestRemainsOmitTheCopiesOfOtherNodesData(t *testing.T) {
	deleted := deletedVolumes{groupEntry("files", "")}
	deleted.addIndexes(map[string]marathon.VolumeSet{
		"0": {ServiceID: "/shop/@files", Host: "a", Index: new(0)},
		"1": {ServiceID: "/shop/@files", Host: "b", Index: new(1)},
	})
	if !deleted.covers("/shop/@files", new(0)) || deleted.covers("/shop/@files", new(1)) ||
		deleted.covers("/shop/@other", nil) {
		t.Error("want only the copies of index 0 of /shop/files")
	}
}
