package resolve

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/spf13/cobra"

	"muster/node/client"
)

func TestClientsDoNotConnectToConfinedNodes(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/muster/v1/nodes":
			fmt.Fprint(w, `{"nodes":[{"peer":"p","agent_id":"a","alive":true,"api":"shop.invalid:1","confined":true}]}`)
		case "/muster/v1/agents/p/health":
			w.WriteHeader(http.StatusNotImplemented)
		default:
			t.Errorf("the client looked up the agent's address at %s", r.URL)
		}
	}))
	defer server.Close()
	nodes, err := client.New(client.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	c := &cobra.Command{}
	c.SetContext(t.Context())
	if agent, err := AgentClient(c, nodes, "a"); err == nil {
		t.Errorf("AgentClient = %v, want an error", agent)
	}
	if others, err := nodes.Others(t.Context()); len(others) > 0 || err != nil {
		t.Errorf("Others = %v, %v; want none", others, err)
	}
}
