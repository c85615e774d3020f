package service

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"
)

func TestOmittedGroupVolumesAreReported(t *testing.T) {
	api := http.NewServeMux()
	api.HandleFunc("/v2/apps/db", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"app": {"id": "/db", "container": {"volumes": [{"groupVolume": "compose/data/f"}]}}}`)
	})
	api.HandleFunc("/muster/v1/nodes", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"leader": "a", "nodes": [{"peer": "a", "format": 6}]}`)
	})
	server := httptest.NewServer(api)
	defer server.Close()
	t.Setenv("MUSTER_API", server.URL)
	t.Setenv("MUSTER_CA", "")
	for c, want := range map[*cobra.Command]string{
		backupCommand():  "the leader runs an earlier release, so the backup omits",
		restoreCommand(): "the leader runs an earlier release, so the restore omits",
	} {
		var out strings.Builder
		c.SetOut(&out)
		c.SetErr(&out)
		c.SetArgs([]string{"db"})
		if err := c.ExecuteContext(t.Context()); !strings.Contains(out.String(), want) {
			t.Errorf("%s: got %q and %v, want a warning", c.Name(), &out, err)
		}
	}
}

func TestGroupVolumeIsTransferredOnWorkerOnlyByName(t *testing.T) {
	var sent atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/muster/v1/volumes":
			io.WriteString(w, `{"nodes":[{"node":"shop","volumes":[{"kind":"group","owner":"/bank","id":"db"}]}]}`)
		case "/muster/v1/nodes":
			io.WriteString(w, `{"nodes":[{"name":"shop","agent_id":"a-S1","confined":true}]}`)
		case "/api/v1": // an empty response
			w.Header().Set("Content-Type", "application/x-protobuf")
		case "/v2/group-volumes/restore", "/v2/group-volumes/backup":
			sent.Store(true)
		}
	}))
	defer server.Close()
	t.Setenv("MUSTER_API", server.URL)
	t.Setenv("MUSTER_CA", "")
	for c, flag := range map[*cobra.Command]string{
		restoreCommand(): "", backupCommand(): "", restoreCommand(): "--node=shop", backupCommand(): "--node=shop",
	} {
		sent.Store(false)
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		c.SetArgs(strings.Fields("db s3://backups/bank --group /bank " + flag))
		err := c.ExecuteContext(t.Context())
		if sent.Load() != (flag != "") || flag == "" && (err == nil || !strings.Contains(err.Error(), "--node shop")) {
			t.Errorf("%s %s: sent = %v, error = %v", c.Name(), flag, sent.Load(), err)
		}
	}
}
