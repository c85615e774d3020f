package marathon

import (
	"testing"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
)

func TestBackoffRevealsRepeatedCrashes(t *testing.T) {
	for _, c := range []struct {
		factor, limit float64
		millis        time.Duration
		want          bool
	}{
		{1.1, 300, 0, false}, {1.1, 300, 1000, false}, {1.1, 300, 1100, false}, {1.1, 300, 1210, true},
		{1, 300, 1000, false}, {2, 1, 1000, false}, {2, 3, 3000, true},
	} {
		a := assessment{Summary: services.Summary{App: &definition.App{}, Backoff: c.millis * time.Millisecond}}
		a.App.BackoffSeconds, a.App.BackoffFactor, a.App.MaxLaunchDelaySeconds = 1, c.factor, c.limit
		if got := a.backoffGrewTwice(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestInstancesThatAreLostTogetherAreNoCrashLoop(t *testing.T) {
	app := &definition.App{Instances: 3, BackoffSeconds: 1, BackoffFactor: 2, MaxLaunchDelaySeconds: 300}
	for round, want := range []bool{true, false, false, true} {
		failure := &services.Failure{State: "TASK_FAILED", Round: round}
		a := assessment{Summary: services.Summary{App: app, Ready: 3, Backoff: 4 * time.Second, LastFailure: failure}}
		if got := a.observe(nil).LastCrash.Repeated; got != want {
			t.Errorf("round %d: got %v", round, got)
		}
	}
}
