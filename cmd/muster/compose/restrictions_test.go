package compose

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/storage"
	"muster/cmd/muster/compose/translate"
	"muster/cmd/muster/imageclient"
	"muster/isolate/image/format"
	"muster/node/client"
	"muster/node/secrets/catalog"
)

// connectedUpdate returns an update that sends its requests to the test's fakeCluster.
func connectedUpdate(t *testing.T) *update {
	t.Helper()
	nodes, err := client.New(client.Config{Address: os.Getenv("MUSTER_API")})
	if err != nil {
		t.Fatal(err)
	}
	u := &update{cmd: &cobra.Command{}, nodes: nodes}
	u.cmd.SetContext(t.Context())
	return u
}

func TestPullPolicyNeverNeedsPushedImage(t *testing.T) {
	name, err := format.PushedName("own:1")
	if err != nil {
		t.Fatal(err)
	}
	fakeCluster(t).HandleFunc(imageclient.PushedPath, respond(http.StatusOK, `[{"name": "`+name+`"}]`))

	for _, c := range []struct {
		image, flag     string
		never, rejected bool
	}{
		{image: "own:1", never: true},
		{image: "other:1", never: true, rejected: true},
		{image: "other:1", flag: "never", rejected: true},
		{image: "other:1", never: true, flag: "missing"},
		{image: "other:1"},
	} {
		u := connectedUpdate(t)
		u.pull = c.flag
		unit := &translate.Unit{Kind: translate.Service, NeverPulls: c.never, Definition: map[string]any{
			"container": map[string]any{"docker": map[string]any{"image": c.image}},
		}}
		err := u.checkNeverPulled([]*translate.Unit{unit})
		if (err != nil) != c.rejected || (c.rejected && !strings.Contains(err.Error(), "muster image push")) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestNewVolumesNeedTheRecordsOfOtherProjects(t *testing.T) {
	cluster, record := fakeCluster(t), "/old"+translate.RecordSuffix
	cluster.HandleFunc(catalog.Config.Path(), respond(http.StatusOK, `{"items": [{"name": "`+record+`"}]}`))
	cluster.HandleFunc(catalog.Config.Path()+record, respond(http.StatusUnprocessableEntity, `{}`))

	u := connectedUpdate(t)
	u.project = &translate.Project{Name: "shop", Group: "/shop", NewVolumes: []*storage.Volume{{}}}
	if err := u.checkOtherProjects(); err == nil || !strings.Contains(err.Error(), "--separate-volumes") {
		t.Errorf("got %v, want an error with the remedy", err)
	}
}
