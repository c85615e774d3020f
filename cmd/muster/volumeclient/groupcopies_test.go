package volumeclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
)

func TestCopiesAreDeletedWithTheirOwner(t *testing.T) {
	for owner, want := range map[string]int{"/shop/@files": 1, "/shop/db": 1, "/shop/web": 0} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, `{"volumes":[{"serviceId":"/shop/@files","state":"retained"},
				{"serviceId":"/shop/db","state":"standby"}, {"serviceId":"/shop/web","state":"in use"}]}`)
		}))
		t.Cleanup(server.Close)
		t.Setenv("MUSTER_API", server.URL)
		t.Setenv("MUSTER_CA", "")

		got := 0
		c := cli.ServiceCommand("down", "", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
			copies, err := CopiesDeletedWith(c, nodes, owner)
			got = len(copies)
			return err
		})
		c.SetArgs([]string{})
		if err := c.ExecuteContext(t.Context()); err != nil || got != want {
			t.Errorf("%s: got %d copies and %v", owner, got, err)
		}
	}
}
