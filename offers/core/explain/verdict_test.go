package explain

import (
	"strings"
	"testing"
	"time"

	"muster/offers/allocator"
	"muster/offers/protocol"
)

func TestVerdictNamesObstacleToAllOffers(t *testing.T) {
	for _, c := range []struct {
		s    Conditions
		want string
	}{
		{Conditions{Connection: Disconnected, Suppressed: true, Agents: 1}, "It is offered nothing: it has no event stream"},
		{Conditions{Connection: Active, Suppressed: true, Agents: 1}, "until it sends REVIVE"},
		{Conditions{Connection: Active, AwaitedAgents: 1, Agents: 1}, "until 1 more agent is back"},
		{Conditions{Connection: Active}, "no agent is registered"},
	} {
		if got := Summarize(&protocol.Explanation_Role{Findings: c.s.Obstacles()}); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c.s, got)
		}
	}
}

func TestVerdictDescribesLargestFinding(t *testing.T) {
	finding := func(r allocator.Reason, agents uint32) *protocol.Explanation_Finding {
		return &protocol.Explanation_Finding{Reason: new(r.String()), Agents: new(agents)}
	}
	got := Summarize(&protocol.Explanation_Role{Findings: []*protocol.Explanation_Finding{finding(allocator.Filtered, 3), finding(allocator.FullyAllocated, 1)}})
	if want := "Of 4 agents 3 are filtered, because it declined them."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLimitCapsScansPerSecond(t *testing.T) {
	l, now := ScanLimiter{}, time.Unix(1000, 0)
	if !l.Allow(now, MaxScans) || l.Allow(now, 1) || !l.Allow(now.Add(time.Second), 1) {
		t.Error("expected the rate limiter to allow exactly MaxScans scans per second")
	}
}
