package doctor

import (
	"strings"
	"testing"

	"muster/node/frameworks/runner"
	"muster/node/frameworks/runner/driver"
)

func TestSchedulerProblemsAreReported(t *testing.T) {
	for _, c := range []struct {
		health  runner.Health
		verdict verdict
		text    string
	}{
		{runner.Health{}, fine, "no definition is quarantined"},
		{runner.Health{SubscribeError: "denied", Failing: true}, trouble, "cannot subscribe, so nothing starts: denied"},
		{runner.Health{Crashes: 2, LastCrash: "boom", Failing: true}, trouble, "boom"},
		{runner.Health{Crashes: 1, LastCrash: "long ago"}, warning, "long ago"},
		{runner.Health{Quarantined: []driver.Problem{{ID: "/db", Reason: "bad role"}}}, trouble, "/db is quarantined: bad role"},
	} {
		found := evaluateScheduler(c.health)
		if len(found) != 1 || found[0].Verdict != c.verdict || !strings.Contains(found[0].What, c.text) {
			t.Errorf("findings for scheduler health %+v = %+v, want one with verdict %s containing %q",
				c.health, found, c.verdict, c.text)
		}
	}
}
