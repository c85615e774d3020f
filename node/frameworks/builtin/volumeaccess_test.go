package builtin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"muster/node/leader"
)

func TestVolumeChecksOfAConfinedNodeAreRateLimited(t *testing.T) {
	b := &Schedulers{volumeChecks: leader.MemberLimit{Interval: time.Hour, Burst: 1}}
	if err := b.volumeChecks.Allow("worker"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, volumeAccessPath, nil)
	_, err := b.serveVolumeAccess(leader.WithSender(r, leader.Sender{Peer: "worker", Confined: true}))
	if leader.Status(err) != http.StatusTooManyRequests {
		t.Errorf("got %v, want status 429", err)
	}
}
