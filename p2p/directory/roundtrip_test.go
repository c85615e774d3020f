package directory

import (
	"testing"
	"time"
)

func TestRoundTripIsMinimumOfRecentSamples(t *testing.T) {
	d := New("self", time.Second)
	d.MarkConnected("other", time.Now())
	for _, step := range []struct {
		times      int
		took, want time.Duration
	}{
		{1, 900 * time.Millisecond, 0},
		{2, 50 * time.Millisecond, 50 * time.Millisecond},
		{11, 400 * time.Millisecond, 50 * time.Millisecond},
		{1, 400 * time.Millisecond, 400 * time.Millisecond},
		{1, -time.Millisecond, time.Microsecond},
	} {
		for range step.times {
			d.RecordRoundTrip("other", step.took)
		}
		if got := d.entries["other"].trips.shortest(); got != step.want {
			t.Errorf("after %d samples of %v, the shortest round trip is %v, want %v",
				step.times, step.took, got, step.want)
		}
	}
}
