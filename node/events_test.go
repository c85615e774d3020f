package node

import (
	"net/http"
	"strings"
	"testing"

	"muster/node/monitoring/events"
)

func TestUnchangedSecretIsNoEvent(t *testing.T) {
	p := startSecuredCluster(t, nil)
	for range 2 {
		if got := p.sendAsAdmin(`PUT /muster/v1/secrets/shop/key {"files":[{"data":"eA=="}]}`); got.status != http.StatusOK {
			t.Fatal(got)
		}
	}
	if got := p.sendAsAdmin("GET " + events.Path + "?subject=shop/key"); !strings.Contains(got.body, `"matched":1,`) {
		t.Errorf("got %v, want one event", got)
	}
}
