package peers

import (
	"testing"

	"muster/node/leader"
)

func TestQuorumTimeoutMapsTo503(t *testing.T) {
	if got := leader.Status(errQuorumTimeout); got != 503 {
		t.Errorf("got status %d, want 503", got)
	}
}
