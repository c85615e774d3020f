package taskclient

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

func TestRevokedTokenIsNotReportedAsNodeFailure(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the token has been revoked", http.StatusUnauthorized)
	}))
	defer server.Close()
	agent, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Close()
	got := explainStreamError(t.Context(), agent, io.ErrUnexpectedEOF).Error()
	if !strings.Contains(got, "revoked") || strings.Contains(got, "node has failed") {
		t.Errorf("got %q", got)
	}
}
