package services

import "testing"

func TestInstancesThatFailTogetherShareARound(t *testing.T) {
	w := newEmptyTrialWorld(t)
	w.playLines(`run :: {"id":"/web","cmd":"v1","instances":3}`)
	for _, step := range []struct {
		lifetime string
		round    int
	}{{"1m", 1}, {"2s", 2}, {"2s", 3}, {"1h", 1}} {
		is := w.launch()
		w.playLines(is+"RUNNING", "wait "+step.lifetime, is+"FAILED", "wait 10s")
		w.lead()
		got := w.s.Summary(w.now, "/web")
		if got.LastFailure.Round != step.round || got.Failing != (step.round > 1) {
			t.Fatalf("after %s: got round %d and failing %t, want round %d",
				step.lifetime, got.LastFailure.Round, got.Failing, step.round)
		}
	}
}
