package publisher

import (
	"encoding/json"
	"testing"

	"muster/node/frameworks/kubernetes/networkpolicy"
)

func TestNodeOfEarlierReleaseIsAProblemOnlyWithGroups(t *testing.T) {
	for reason, outdated := range map[string]bool{"Enforced": true, networkpolicy.EnforcedReason: false} {
		var n node
		err := json.Unmarshal([]byte(`{"status": {"conditions": [{"type": "`+networkpolicy.UnavailableCondition+
			`", "status": "False", "reason": "`+reason+`"}]}}`), &n)
		if err != nil || n.problem(false) != "" || (n.problem(true) != "") != outdated {
			t.Errorf("%s: got %q and %q, %v", reason, n.problem(false), n.problem(true), err)
		}
	}
}
