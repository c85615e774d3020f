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
