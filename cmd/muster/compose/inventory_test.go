package compose

import (
	"fmt"
	"strings"
	"testing"

	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/frameworks/services/marathon"
)

func TestInventorySaysWhyAVolumeIsNotListed(t *testing.T) {
	set := marathon.VolumeSet{
		ServiceID: "/shop/db", Host: "node1", AgentID: "S0", Volumes: []marathon.LocalVolume{{Path: translate.PersistentPath}},
	}
	for want, listed := range map[string][]apitypes.NodeVolumes{
		"does not have the volume of /shop/db": {{Host: "node1"}},
		"has not listed its volumes":           {{Host: "node2"}},
	} {
		i := inventory{active: []target{{}}}
		i.active[0].AgentID, i.listed.Nodes = "S0", listed
		if got := fmt.Sprint(i.persistentDisks(set)[0].Err); !strings.Contains(got, want) {
			t.Errorf("with the lists %+v: got %q, want %q", listed, got, want)
		}
	}
}
