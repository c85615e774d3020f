package compose

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/compose/translate"
	"muster/node/client"
	"muster/offers/registry/gate"
)

func TestEdition2RequiresAnUpgradedQuorum(t *testing.T) {
	for _, c := range []struct {
		edition  int
		quorum   gate.Format
		rejected bool
		warnings int
	}{
		{translate.Edition1, gate.V4, false, 0},
		{translate.Edition2, gate.V4, true, 0},
		{translate.Edition2, gate.V5, false, 1},
	} {
		fakeCluster(t).Handle("/v2/info", respond(http.StatusOK, fmt.Sprintf(`{"muster_format": %d}`, c.quorum)))
		nodes, err := client.New(client.Config{Address: strings.TrimPrefix(os.Getenv("MUSTER_API"), "http://")})
		if err != nil {
			t.Fatal(err)
		}
		u := &update{
			cmd: &cobra.Command{}, nodes: nodes,
			project: &translate.Project{Edition: c.edition}, inventory: &inventory{outdated: []string{"old"}},
		}
		u.cmd.SetContext(t.Context())
		u.cmd.SetErr(io.Discard)
		if err := u.checkEdition(); (err != nil) != c.rejected || len(u.warned) != c.warnings {
			t.Errorf("%+v: got the error %v and the warnings %q", c, err, u.warned)
		}
	}
}
