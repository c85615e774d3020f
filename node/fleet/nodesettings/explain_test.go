package nodesettings

import (
	"strings"
	"testing"

	"muster/node/fleet/profile"
)

func TestStatusExplainsWaitForUnresponsiveNode(t *testing.T) {
	var n profile.Node
	n.Attempt.ID = "1"
	for _, n.Online = range []bool{false, true} {
		if got := explain(n); strings.Contains(got, "skip") == n.Online {
			t.Errorf("online %t: got the message %q", n.Online, got)
		}
	}
}
