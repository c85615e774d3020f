package compose

import (
	"net/http"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/compose/allow"
	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/fleet/profile"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/marathon"
)

func TestUpdateThatCannotStartLeavesServiceRunning(t *testing.T) {
	const changed = `[{"id": "/p/db", "before": {"cmd": "old"}, "after": {"cmd": "new"}}]`
	for name, c := range map[string]struct {
		changes, permitting, volumeOn string
		fails                         bool
	}{
		"changed":                   {changed, "", "", true},
		"unchanged":                 {"[]", "", "", false},
		"one node permits it":       {changed, "b", "", false},
		"volume is on another node": {changed, "b", "a", true},
	} {
		mux := fakeCluster(t)
		mux.Handle("PUT /muster/v1/projects/", respond(http.StatusOK, `{"changes": `+c.changes+`}`))
		mux.Handle(profile.ProfilesPath, respond(http.StatusOK, "[]"))
		u := &update{
			current: &deployed{}, orphans: &deployed{}, inventory: &inventory{}, settings: map[string]*allow.Node{},
			project: &translate.Project{},
			input:   translate.Input{Deployed: map[string]translate.Deployed{"/p/db": {}}},
			units: []*translate.Unit{{
				Name: "db", ID: "/p/db", Kind: translate.Service, Definition: map[string]any{"id": "/p/db"},
				Settings: []allow.Need{{Setting: allow.Privileged, Value: "true"}},
			}},
		}
		for _, host := range []string{"a", "b"} {
			view := apitypes.NodeView{Name: host}
			u.targets = append(u.targets, target{NodeView: view, properties: &placement.Node{Host: host}})
			u.settings[host] = &allow.Node{Node: host}
		}
		if c.permitting != "" {
			u.settings[c.permitting].Settings = []profile.Setting{{Key: allow.Privileged, Value: "true"}}
		}
		if c.volumeOn != "" {
			u.inventory.sets = []marathon.VolumeSet{{ServiceID: "/p/db", Index: new(0), Host: c.volumeOn}}
		}
		var out strings.Builder
		u.cmd = cli.Command("up", "", cobra.NoArgs, func(_ *cobra.Command, nodes *client.Client, _ []string) error {
			u.nodes = nodes
			return u.checkSettings()
		})
		u.cmd.SetOut(&out)
		u.cmd.SetErr(&out)
		u.cmd.SetArgs([]string{"--ca="})
		err := u.cmd.ExecuteContext(t.Context())
		if (err != nil) != c.fails || !strings.Contains(out.String(), "muster node settings set") {
			t.Errorf("%s: got the error %v and the output %q, want failure = %v", name, err, &out, c.fails)
		}
	}
}
