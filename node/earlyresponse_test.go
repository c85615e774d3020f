package node

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"muster/node/api"
	"muster/node/peers"
	"muster/offers/registry"
)

func TestConnectionWithUnreadInputIsNotReused(t *testing.T) {
	p := startSecuredCluster(t, nil)
	member := p.joinAttacker(registry.RoleWorker)
	oldAgent := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := http.NewResponseController(w).EnableFullDuplex()
		if err != nil || r.Close != (r.ContentLength < 0) {
			t.Errorf("relayed request of length %d: got the error %v and Close=%v", r.ContentLength, err, r.Close)
		}
		w.WriteHeader(http.StatusBadRequest)
	})
	var server sync.WaitGroup
	defer server.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	l := member.Listener(peers.AgentAPIProtocol)
	server.Go(func() {
		if err := api.Serve(ctx, l, oldAgent, 8, nil, nil); err != nil {
			t.Error(err)
		}
	})
	closes := func(node string, body io.Reader) bool {
		url := "http://" + p.cfg.API + peers.AgentsPath + "/" + node + "/api/v1"
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = http.Header{
			"Authorization": {"Bearer " + p.adminToken},
			"Content-Type":  {"application/recordio"}, "Message-Content-Type": {api.MediaJSON},
		}
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusBadRequest {
			t.Fatalf("%s: got %s", node, response.Status)
		}
		return response.Close
	}
	for _, node := range []string{"one", string(member.ID())} {
		eventually(t, "the agent of "+node+" responds", func() bool {
			status := p.sendAsAdmin("GET " + peers.AgentsPath + "/" + node + "/state").status
			return status == http.StatusOK || status == http.StatusBadRequest
		})
		rest, input := io.Pipe()
		defer input.Close()
		if !closes(node, io.MultiReader(strings.NewReader("2\n{}"), rest)) {
			t.Errorf("%s: the connection can be reused", node)
		}
	}
	if closes(string(member.ID()), nil) {
		t.Error("the connection of a complete request was closed")
	}
}
