package compose

import (
	"testing"

	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/frameworks/services/marathon"
	clusterstorage "muster/node/frameworks/storage"
)

func TestUndeletedVolumeIsNotReplacedByEmptyOne(t *testing.T) {
	i := &inventory{group: "/p", sets: []marathon.VolumeSet{
		{ServiceID: "/p/db", State: clusterstorage.Orphaned, Host: "a", Volumes: []marathon.LocalVolume{{ID: "1"}}},
	}}
	i.listed.Nodes = []apitypes.NodeVolumes{
		{Node: "a", Host: "a", Volumes: []apitypes.Volume{{ID: "1", Owner: "/p/db", Directories: []string{"data"}}}},
	}
	for at, rejected := range map[storage.Location]bool{
		{Service: "/p/db", Path: "data"}:       false,
		{Service: "/p/renamed", Path: "other"}: false,
		{Service: "/p/renamed", Path: "data"}:  true,
		{Path: "compose/data"}:                 true,
	} {
		project := &translate.Project{NewVolumes: []*storage.Volume{{Location: at, Scope: storage.Instance}}}
		u := &update{current: &deployed{}, inventory: i, project: project}
		if err := u.checkUndeleted(); (err != nil) != rejected {
			t.Errorf("%s: got error %v", at, err)
		}
	}
}
