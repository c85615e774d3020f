package cluster

import "testing"

func TestParseStartAcceptsTimesAndDurations(t *testing.T) {
	for text, want := range map[string]bool{"": true, "0s": true, "2h": true, "2026-11-24T10:00:00Z": true, "2026-11-24 10:00:00": true, "2 days": true, "-2h": false, "noon": false} {
		if _, err := unavailability(text, 0); (err == nil) != want {
			t.Errorf("--at %q: %v", text, err)
		}
	}
}
