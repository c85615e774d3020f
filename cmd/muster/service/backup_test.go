package service

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestBackupAndRestoreWarnOfGroupVolumes(t *testing.T) {
	api := http.NewServeMux()
	api.HandleFunc("/v2/apps/db", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"app": {"container": {"volumes": [{"containerPath": "/v", "groupVolume": "compose/data"}]}}}`)
	})
	server := httptest.NewServer(api)
	defer server.Close()
	t.Setenv("MUSTER_API", server.URL)
	t.Setenv("MUSTER_CA", "")
	for _, c := range []*cobra.Command{backupCommand(), restoreCommand()} {
		var out strings.Builder
		c.SetOut(&out)
		c.SetErr(&out)
		c.SetArgs([]string{"db"})
		if err := c.ExecuteContext(t.Context()); !strings.Contains(out.String(), "omits /v") {
			t.Errorf("%s: got %q and %v, want a warning", c.Name(), &out, err)
		}
	}
}
