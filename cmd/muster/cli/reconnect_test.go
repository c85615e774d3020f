package cli

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/client"
)

func TestReconnectMovesOnlyWithinTheSameCluster(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	healthy := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	first, second := httptest.NewServer(healthy), httptest.NewServer(healthy)
	defer second.Close()
	c := QueryCommand("wait", "", func(c *cobra.Command, nodes *client.Client) error {
		first.Close()
		if got := Reconnect(c, nodes).Address(); got == nodes.Address() {
			t.Errorf("the command still uses %s", got)
		}
		err := c.Flags().Set("api", second.URL+","+second.URL)
		if got := Reconnect(c, nodes); got != nodes {
			t.Errorf("the command moved to %s, which may belong to another cluster", got.Address())
		}
		return err
	})
	c.SetArgs([]string{"--api", first.URL + "," + second.URL})
	if err := c.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
}
