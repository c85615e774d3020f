package volumeclient

import (
	"testing"

	"muster/node/apitypes"
)

func TestEraseDoesNotGuessTheNodeWhileOneIsUnreachable(t *testing.T) {
	live := Stored{Node: "a"}
	live.Kind, live.Owner, live.ID = apitypes.GroupVolume, "/shop", "files"
	trashed := live
	trashed.ID, trashed.Entry = "old", "entry"
	all := inventory{Volumes: []Stored{live, trashed}, Unreachable: []apitypes.UnreachableNode{{Node: "b"}}}
	for _, c := range []struct {
		name, node   string
		erase, found bool
	}{
		{"/shop/files", "", true, false},
		{"/shop/files", "a", true, true},
		{"/shop/files", "", false, true},
		{"entry", "", true, true},
	} {
		if _, err := all.findOne(c.name, c.node, c.erase); (err == nil) != c.found {
			t.Errorf("%+v: got error %v", c, err)
		}
	}
}
