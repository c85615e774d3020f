package cluster

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestValuesThatMatchNothingAreReported(t *testing.T) {
	for _, test := range []struct {
		command        func() *cobra.Command
		args, response string
		warns          bool
	}{
		{addSilenceCommand, "--for 1h --service till", `{"service":"/till","apps":[{"id":"/retail/till"},{"id":"/tills"}]}`, true},
		{addSilenceCommand, "--for 1h --service retail", `{"service":"/retail","apps":[{"id":"/retail/till"}]}`, false},
		{nodeListCommand, "--in-pool shop", `{"values":{"pool":["shops"]}}`, true},
		{nodeListCommand, "--in-pool shops", `{"values":{"pool":["shops"]}}`, false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, test.response) }))
		t.Setenv("MUSTER_API", server.URL)
		c, out := test.command(), &strings.Builder{}
		c.SetOut(out)
		c.SetErr(out)
		c.SetArgs(strings.Fields(test.args + " --ca="))
		if err := c.ExecuteContext(t.Context()); err != nil || strings.Contains(out.String(), " matches") != test.warns {
			t.Errorf("%s: got %q, %v", test.args, out, err)
		}
		server.Close()
	}
}
