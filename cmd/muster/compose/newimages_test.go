package compose

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/node/apitypes"
	"muster/node/client"
	"muster/node/frameworks/placement"
)

func TestTagIsRedeployedOnlyAfterPushOrPull(t *testing.T) {
	const pinned = `"images": [{"name": "db", "digest": "old"}],`
	for name, c := range map[string]struct {
		service, response, pull string
		confined, replaced      bool
		interval                time.Duration // the last pull was two hours ago
	}{
		"pushed":               {service: pinned, response: `"pushed": true,`, replaced: true},
		"pulled":               {service: pinned + `"pulledTags": ["db"],`, replaced: true},
		"pull flag":            {service: pinned, pull: "always", replaced: true},
		"interval has passed":  {service: pinned, interval: time.Hour, replaced: true},
		"within the interval":  {service: pinned, interval: 24 * time.Hour},
		"due but offline":      {service: pinned, interval: time.Hour, response: `"resolveError": "timeout",`},
		"other cached tag":     {service: pinned},
		"registry unavailable": {service: pinned, pull: "always", response: `"resolveError": "timeout",`},
		"unknown digest":       {response: `"pushed": true,`},
		"unknown and flag":     {pull: "always", replaced: true},
		"claim of a worker":    {service: pinned, response: `"pushed": true,`, confined: true},
	} {
		t.Run(name, func(t *testing.T) {
			fakeCluster(t).HandleFunc(apitypes.ImageVolumesPath, func(w http.ResponseWriter, r *http.Request) {
				body := `{"digest": "old", "defaults": {}}`
				if r.FormValue("node") == "agent" {
					body = fmt.Sprintf(`{%s "digest": "new", "defaults": {"healthcheck": {"Test": ["CMD", "x"]}}}`, c.response)
				}
				respond(http.StatusOK, body)(w, r)
			})
			nodes, err := client.New(client.Config{Address: os.Getenv("MUSTER_API")})
			unit := &translate.Unit{ID: "/p/db", Kind: translate.Service, Definition: map[string]any{
				"container": map[string]any{"docker": map[string]any{"image": "db"}},
			}}
			node := target{Peer: "agent", Confined: c.confined, properties: &placement.Node{}}
			u := &update{
				cmd: &cobra.Command{}, nodes: nodes, current: &deployed{}, inventory: &inventory{},
				targets: []target{node}, pull: c.pull, deferredImages: map[string]translate.Image{},
				input: translate.Input{ImageVolumes: map[string][]string{}, Images: map[string]translate.Image{}},
			}
			u.cmd.SetContext(t.Context())
			u.cmd.SetErr(io.Discard)
			text := `[{"id": "/p/db", "tasks": [], ` + c.service + `"container": {"docker": {"image": "db"}}}]`
			if err := errors.Join(err, json.Unmarshal([]byte(text), &u.current.services)); err != nil {
				t.Fatal(err)
			}
			pulled := time.Now().Add(-2 * time.Hour).Unix()
			unit.PullInterval, u.input.Deployed = c.interval, map[string]translate.Deployed{
				unit.ID: {Labels: map[string]string{"muster.compose.image": fmt.Sprintf(`{"pulled": %d}`, pulled)}},
			}
			u.inspectImages([]*translate.Unit{unit})
			if got := u.input.Images[unit.ID].Pulled; c.interval > 0 && (got != pulled) != c.replaced {
				t.Errorf("the time of the last pull was %d, and is now %d", pulled, got)
			}
			if got := u.input.Images[unit.ID]; (got.Replaces != "") != c.replaced {
				t.Fatalf("got %+v, want new containers: %t", got, c.replaced)
			}
			if c.confined && u.deferredImages[unit.ID].Defaults.HealthCheck != nil {
				t.Error("a confined node has chosen the health check")
			}
		})
	}
}
