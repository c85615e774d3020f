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

func TestCopiesOfAGroupVolumeAreDeletedOnlyWithTheDefaultOrErase(t *testing.T) {
	for _, test := range []struct {
		owner          string
		adopted, erase bool
		want           int
	}{
		{owner: "/shop/@files"},
		{owner: "/shop/@files", adopted: true, want: 1},
		{owner: "/shop/@files", erase: true, want: 1},
		{owner: "/shop/db", want: 1},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"volumes":[{"serviceId":%q,"state":"retained"}],"completeDeletions":%t}`, test.owner, test.adopted)
		}))
		t.Cleanup(server.Close)
		t.Setenv("MUSTER_API", server.URL)
		t.Setenv("MUSTER_CA", "")

		got := 0
		c := cli.ServiceCommand("down", "", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
			copies, err := CopiesDeletedWith(c, nodes, test.owner)
			got = len(copies)
			return err
		})
		c.Flags().Bool("erase", test.erase, "")
		c.SetArgs([]string{})
		if err := c.ExecuteContext(t.Context()); err != nil || got != test.want {
			t.Errorf("%+v: got %d copies and %v", test, got, err)
		}
	}
}
