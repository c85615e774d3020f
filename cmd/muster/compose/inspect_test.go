package compose

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
)

func TestNewImageMustBeInspected(t *testing.T) {
	const ok, failed, denied = http.StatusOK, http.StatusUnprocessableEntity, http.StatusForbidden
	for name, c := range map[string]struct {
		statuses       []int // of the nodes "0", "1", …
		deployed, host string
		pullConfig     any
		rejected       bool
	}{
		"new service":        {statuses: []int{failed, failed}, rejected: true},
		"new image":          {statuses: []int{failed}, deployed: "db:1", rejected: true},
		"one node denies it": {statuses: []int{denied, failed}, rejected: true},
		"unchanged image":    {statuses: []int{failed}, deployed: "db:2"},
		"another node":       {statuses: []int{failed, denied, ok}},
		"cached at one site": {statuses: append(slices.Repeat([]int{failed}, 20), ok), host: "20"},
		"site offline":       {statuses: []int{failed}, host: "offline"},
		"no permission":      {statuses: []int{denied}},
		"own credentials":    {statuses: []int{failed}, pullConfig: map[string]any{"secret": "s"}},
	} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			fakeCluster(t).HandleFunc(apitypes.ImageVolumesPath, func(w http.ResponseWriter, r *http.Request) {
				i, err := strconv.Atoi(r.FormValue("node"))
				if err != nil {
					t.Error(err)
				}
				respond(c.statuses[i], `{"volumes": ["/data"]}`)(w, r)
			})
			nodes, err := client.New(client.Config{Address: os.Getenv("MUSTER_API")})
			check(err)
			unit := &translate.Unit{ID: "/p/db", Kind: translate.Service, Definition: map[string]any{
				"container": map[string]any{"docker": map[string]any{"image": "db:2", "pullConfig": c.pullConfig}},
			}}
			if c.host != "" {
				unit.Constraints = []definition.Constraint{{"hostname", "IS", c.host}}
			}
			u := &update{
				cmd: &cobra.Command{}, nodes: nodes, current: &deployed{}, inventory: &inventory{},
				units: []*translate.Unit{unit}, input: translate.Input{ImageVolumes: map[string][]string{}},
			}
			u.input.Images, u.deferredImages = map[string]translate.Image{}, map[string]translate.Image{}
			u.cmd.SetContext(t.Context())
			u.cmd.SetErr(io.Discard)
			for i := range c.statuses {
				node := target{properties: &placement.Node{Host: strconv.Itoa(i)}}
				check(convert(node.properties.Host, &node.Peer))
				u.targets = append(u.targets, node)
			}
			if c.deployed != "" {
				text := `[{"id": "/p/db", "tasks": [], "container": {"docker": {"image": "` + c.deployed + `"}}}]`
				check(json.Unmarshal([]byte(text), &u.current.services))
			}
			u.inspectImages(u.units)
			if (u.uninspected != nil) != c.rejected {
				t.Errorf("got error %v, want a rejection: %t", u.uninspected, c.rejected)
			}
			if got := u.input.ImageVolumes[unit.ID]; slices.Contains(got, "/data") != slices.Contains(c.statuses, ok) {
				t.Errorf("got the paths %q", got)
			}
		})
	}
}
