package compose

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/allow"
	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/fleet/profile"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
	clusterstorage "muster/node/frameworks/storage"
)

func TestServiceStaysWithItsHostPath(t *testing.T) {
	pinned := func(id, host string) string {
		return `[{"id": "` + id + `", "labels": {"muster.compose.host-paths": "_srv", "muster.compose.node": "` + host + `"}}]`
	}
	const unpinned = `[{"id": "/p/db", "container": {"volumes": [{"hostPath": "/srv"}]}, "tasks": [{"host": "small"}]}]`
	for name, c := range map[string]struct {
		deployed    string
		constraints []definition.Constraint
		want        string
	}{
		"new":              {"[]", nil, "large"},
		"deployed":         {pinned("/p/db", "small"), nil, "small"},
		"renamed":          {pinned("/p/old", "small"), nil, "small"},
		"not pinned yet":   {unpinned, nil, "small"},
		"node unavailable": {pinned("/p/db", "lost"), nil, "lost"},
		"moved explicitly": {pinned("/p/db", "lost"), []definition.Constraint{{"hostname", "IS", "small"}}, "small"},
	} {
		var warnings strings.Builder
		u := &update{cmd: &cobra.Command{}, current: &deployed{}, inventory: &inventory{}, targets: []target{
			{properties: &placement.Node{Host: "small"}, freeMem: 1}, {properties: &placement.Node{Host: "large"}, freeMem: 2},
		}}
		u.cmd.SetErr(&warnings)
		if err := json.Unmarshal([]byte(c.deployed), &u.current.services); err != nil {
			t.Fatal(err)
		}
		got, err := u.hostFor([]*translate.Unit{{
			ID: "/p/db", Constraints: c.constraints,
			Definition: map[string]any{"labels": map[string]any{translate.HostPathsLabel: "_srv"}},
		}})
		if err != nil || got != c.want || (warnings.Len() > 0) != (c.constraints != nil) {
			t.Errorf("%s: got node %q, error %v and warnings %q, want node %q", name, got, err, &warnings, c.want)
		}
	}
}

func TestNewHostPathGetsPredictableNode(t *testing.T) {
	for name, c := range map[string]struct {
		self, permitting, want string
		constraints            []definition.Constraint
	}{
		"connected node":        {"b", "", "b", nil},
		"connected to gateway":  {"", "", "a", nil},
		"another node permits":  {"b", "a", "a", nil},
		"connected is excluded": {"b", "", "a", []definition.Constraint{{"hostname", "UNLIKE", "b"}}},
	} {
		var warnings strings.Builder
		u := &update{cmd: &cobra.Command{}, current: &deployed{}, inventory: &inventory{}, settings: map[string]*allow.Node{}}
		u.cmd.SetErr(&warnings)
		for i, host := range []string{"a", "b", "c"} {
			view := apitypes.NodeView{Name: host, Self: host == c.self}
			u.targets = append(u.targets, target{NodeView: view, properties: &placement.Node{Host: host}, freeMem: float64(i)})
			u.settings[host] = &allow.Node{}
		}
		if c.permitting != "" {
			u.settings[c.permitting].Settings = []profile.Setting{{Key: allow.HostPaths, Value: "/srv"}}
		}
		u.units = []*translate.Unit{{
			Name: "dlna", Constraints: c.constraints, Settings: []allow.Need{{Setting: allow.HostPaths, Value: "/srv/media"}},
		}}
		got, err := u.hostFor(u.units)
		if err != nil || got != c.want || !strings.Contains(warnings.String(), "chose the node "+c.want+" for dlna") {
			t.Errorf("%s: got node %q, error %v and warnings %q, want node %q", name, got, err, &warnings, c.want)
		}
	}
}

func TestConstraintSelectsRestoredCopyOfLostVolume(t *testing.T) {
	for want, constraints := range map[string][]definition.Constraint{
		"lost": nil, "restored": {{"hostname", "IS", "restored"}}, "": {{"hostname", "IS", "empty"}},
	} {
		v := &storage.Volume{Path: "compose/data", Scope: storage.Shared, Node: "lost"}
		u := &update{cmd: &cobra.Command{}, current: &deployed{}, inventory: &inventory{}}
		u.cmd.SetErr(&strings.Builder{})
		u.storage = storage.Reconcile(storage.Record{Volumes: []*storage.Volume{v}}, storage.Cluster{Disks: []storage.Disk{
			{Node: "lost", Err: errUnavailable}, {Node: "restored", Paths: []string{v.Path}}, {Node: "empty"},
		}})
		got, err := u.hostFor([]*translate.Unit{{Constraints: constraints, Shared: []*storage.Volume{v}}})
		if got != want || (err != nil) != (want == "") {
			t.Errorf("%v: got node %q and error %v, want node %q", constraints, got, err, want)
		}
	}
}

func TestNewSharedVolumeWaitsForNodesAfterRecovery(t *testing.T) {
	for name, c := range map[string]struct {
		knownNode   string
		constraints []definition.Constraint
		want        string
	}{
		"unknown volume": {},
		"known volume":   {knownNode: "here", want: "here"},
		"excluded node":  {constraints: []definition.Constraint{{"hostname", "UNLIKE", "away"}}, want: "here"},
	} {
		v := &storage.Volume{Path: "compose/data", Scope: storage.Shared, Node: c.knownNode}
		u := &update{
			current: &deployed{}, inventory: &inventory{awaited: []string{"away"}},
			targets: []target{{properties: &placement.Node{Host: "here"}}},
			storage: storage.Reconcile(storage.Record{}, storage.Cluster{}),
		}
		got, err := u.hostFor([]*translate.Unit{{Constraints: c.constraints, Shared: []*storage.Volume{v}}})
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: got node %q and error %v, want node %q", name, got, err, c.want)
		}
	}
}

func TestServiceIsPinnedToItsUndeletedVolume(t *testing.T) {
	u := &update{current: &deployed{}, targets: []target{
		{properties: &placement.Node{Host: "large"}, freeMem: 2}, {properties: &placement.Node{Host: "small"}, freeMem: 1},
	}}
	u.inventory = &inventory{sets: []marathon.VolumeSet{{ServiceID: "/p/db", State: clusterstorage.Orphaned, Host: "small"}}}
	if got, err := u.hostFor([]*translate.Unit{{ID: "/p/db"}}); got != "small" {
		t.Errorf("got node %q and error %v, want the node with the volume", got, err)
	}
}

func TestWorkerCannotAttractServicesByClaimingTheirVolume(t *testing.T) {
	at := storage.Location{Path: storage.GroupDir + "/data"}
	for _, recorded := range []string{"", "office", "lost"} {
		for want, constraint := range map[string]definition.Constraint{
			"": {"hostname", "UNLIKE", "lost"}, "shop": {"hostname", "IS", "shop"},
		} {
			var record storage.Record
			if recorded != "" {
				record.Volumes = []*storage.Volume{{Location: at, Scope: storage.Shared, Node: recorded}}
			}
			u := &update{cmd: &cobra.Command{}, inventory: &inventory{}, current: &deployed{}}
			u.storage = storage.Reconcile(record, storage.Cluster{Disks: []storage.Disk{
				{Node: "office"}, {Node: "shop", Paths: []string{at.Path}, Confined: true},
			}})
			if err := u.storage.MakeShared(u.storage.Volumes[0]); err != nil {
				t.Fatal(err)
			}
			unit := &translate.Unit{Constraints: []definition.Constraint{constraint}, Shared: u.storage.Volumes}
			if got, err := u.hostFor([]*translate.Unit{unit}); got != want {
				t.Errorf("recorded on %q, with %v: got %q, %v", recorded, constraint, got, err)
			}
		}
	}
}

func TestUnusedSpareDoesNotBindAProjectToItsNode(t *testing.T) {
	u := &update{inventory: &inventory{sets: []marathon.VolumeSet{
		{ServiceID: "/p/db", Index: new(0), State: clusterstorage.Spare, Host: "a"},
		{ServiceID: "/p/db", Index: new(1), State: clusterstorage.Spare, Host: "b"},
	}}}
	for instances, want := range []int{1, 1, 2} {
		unit := &translate.Unit{ID: "/p/db", Definition: map[string]any{"instances": float64(instances)}}
		if got := u.hostsWithData([]*translate.Unit{unit}); len(got) != want {
			t.Errorf("%d instances: got the nodes %q, want %d", instances, got, want)
		}
	}
}
