package volumeclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/client"
	"muster/node/frameworks/services/marathon"
)

func TestWaitForAnInstanceNamesItsLostGroupVolume(t *testing.T) {
	var polled atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/v2/volumes":
			fmt.Fprint(w, `{"app": {"id": "/shop/db", "tasks": []}}`)
		case r.URL.Query().Has("related"):
			fmt.Fprint(w, `{"volumes": [{"groupVolume": "/shop/files", "index": 0, "state": "lost"}]}`)
		case polled.Swap(true):
			fmt.Fprint(w, `{}`) // ends the wait
		default:
			fmt.Fprint(w, `{"volumes": [{"index": 0, "state": "waiting"}]}`)
		}
	}))
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}

	var out strings.Builder
	c := &cobra.Command{}
	c.SetContext(t.Context())
	c.SetErr(&out)
	err = AwaitStart(c, nodes, marathon.Move{Service: "/shop/db", Host: "b"})
	if err != nil || !strings.Contains(out.String(), "/shop/files is still lost: run `muster volume recover COPY`") {
		t.Errorf("got %q and %v", out.String(), err)
	}
}
