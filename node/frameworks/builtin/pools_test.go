package builtin

import (
	"testing"
	"time"
)

func TestAgentIsIdleOnlySinceItWasLastSeenBusy(t *testing.T) {
	var times idleTimes
	registered, busy := time.Unix(1, 0), time.Unix(100, 0)
	times.update(busy, nil)
	for _, now := range []int64{200, 300} {
		if got := times.update(time.Unix(now, 0), map[string]time.Time{"a": registered})["a"]; !got.Equal(busy) {
			t.Errorf("idle since %v, want %v", got, busy)
		}
	}
}
