package proxy

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/client"
)

func TestForwardedRequestsAreNotCompressed(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(r.Header.Get("Accept-Encoding")))
	}))
	defer node.Close()
	nodes, err := client.New(client.Config{Address: node.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	c := &cobra.Command{}
	c.SetContext(t.Context())

	request, response := httptest.NewRequest(http.MethodPost, "/api/v1", nil), httptest.NewRecorder()
	request.Header.Set("Accept-Encoding", "gzip")
	newForwarder(c, nodes, func(err error) { t.Error(err) }).ServeHTTP(response, request)
	if got := response.Body.String(); got != "identity" {
		t.Errorf("the node got Accept-Encoding %q, want identity", got)
	}
}
