package cluster

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/node/client"
)

func TestIngressCAOfPreviousReleaseNamesTheUpgrade(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()

	_, err = downloadIngressCAs(t.Context(), nodes)
	if err == nil || !strings.Contains(err.Error(), "upgraded") {
		t.Errorf("got %v, want an error that names the upgrade", err)
	}
}
