package cluster

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/client"
)

func TestEventsExitWhenTheTokenIsRevoked(t *testing.T) {
	var revoked atomic.Bool
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", r.Header.Get("Accept"))
		if r.Method != http.MethodPost || revoked.Swap(true) {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer s.Close()
	nodes, err := client.New(client.Config{Address: s.URL})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c := eventsCommand()
	c.SetContext(ctx)
	if err := printRawEvents(c, nodes); err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("got %v, want status 401", err)
	}
}

func TestAdminEventsReportOnlyALossOfAccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, isAdmin := range []bool{false, true} {
			allowed := isAdmin
			read := func(context.Context) (int, error) {
				if !allowed {
					return 0, &client.StatusError{Code: http.StatusForbidden}
				}
				allowed = false
				return 0, nil
			}
			if err := watchIfAllowed(t.Context(), read, nil, nil); (err != nil) != isAdmin {
				t.Errorf("admin at the start: %t, got the error %v", isAdmin, err)
			}
		}
	})
}
