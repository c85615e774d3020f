package cli

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/client"
)

func TestPasswordIsNotSentInPlainHTTPWhenTLSIsRequested(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("got an unexpected plain HTTP request with Authorization %q", r.Header.Get("Authorization"))
	}))
	defer server.Close()
	stopped := httptest.NewTLSServer(nil)
	stopped.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: stopped.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	plain := server.Listener.Addr().String()
	t.Setenv("MUSTER_PRINCIPAL", "ops")
	t.Setenv("MUSTER_SECRET", "secret")
	for _, tc := range []struct{ args, envCA, want string }{
		{"--api " + plain + " --ca " + ca, "", "does not support TLS"},
		{"--api " + plain, ca, "does not support TLS"},
		{"--api " + server.URL, ca, "because a CA is configured"},
		{"--api " + stopped.URL + "," + server.URL, ca, "because a CA is configured"},
		{"--api " + stopped.URL + "," + plain, "", "https://" + plain},
	} {
		t.Setenv("MUSTER_CA", tc.envCA)
		c := Command("nodes", "", cobra.NoArgs, func(c *cobra.Command, nodes *client.Client, _ []string) error {
			return nodes.GetJSON(c.Context(), "/muster/v1/nodes", nil)
		})
		c.SilenceErrors, c.SilenceUsage = true, true
		c.SetArgs(strings.Fields(tc.args))
		if err := c.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", tc.args, err, tc.want)
		}
	}
}
