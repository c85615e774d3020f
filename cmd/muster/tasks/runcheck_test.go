package tasks

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos/master"
)

func runAgainst(ctx context.Context, api string) error {
	c := RunCommand()
	c.SetOut(io.Discard)
	c.SetErr(io.Discard)
	c.SetArgs([]string{"--api", api, "--", "true"})
	return c.ExecuteContext(ctx)
}

func TestRunFailsAfterOneAttemptAtAWrongAddress(t *testing.T) {
	var subscriptions atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/scheduler") {
			subscriptions.Add(1)
		}
		panic(http.ErrAbortHandler)
	}))
	defer server.Close()
	err := runAgainst(t.Context(), server.URL)
	if err == nil || !strings.Contains(err.Error(), "cannot connect to a node") || subscriptions.Load() != 1 {
		t.Errorf("got %v after %d attempts", err, subscriptions.Load())
	}
}

func TestRunKeepsSubscribingToANodeWithoutALeader(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	healthy, err := proto.Marshal(&master.Response{
		Type: master.Response_GET_HEALTH.Enum(), GetHealth: &master.Response_GetHealth{Healthy: new(true)},
	})
	if err != nil {
		t.Fatal(err)
	}
	var subscriptions, checks atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet { // the list of addresses
			http.NotFound(w, r)
			return
		}
		if !strings.HasSuffix(r.URL.Path, "/scheduler") {
			checks.Add(1)
			w.Header().Set("Content-Type", "application/x-protobuf")
			_, _ = w.Write(healthy)
			return
		}
		if subscriptions.Add(1) == 3 {
			cancel()
		}
		http.Error(w, "no leader", http.StatusServiceUnavailable)
	}))
	defer server.Close()
	if err := runAgainst(ctx, server.URL); err == nil || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("got %v after %d attempts", err, subscriptions.Load())
	}
	if checks.Load() != 1 {
		t.Errorf("checked the node %d times, want once", checks.Load())
	}
}

// These runs have no client, so a request would panic.
func TestNodeIsNotCheckedAfterASubscriptionOrATimeout(t *testing.T) {
	if err := (&run{id: "subscribed"}).checkNode(t.Context(), client.ErrDisconnected); err != nil {
		t.Errorf("a restart of the daemon ends the run: %v", err)
	}
	if err := new(run).checkNode(t.Context(), client.ErrFrozen); !errors.Is(err, client.ErrFrozen) {
		t.Errorf("a frozen node: got %v", err)
	}
}
