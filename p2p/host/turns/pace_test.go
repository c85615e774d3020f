package turns

import (
	"testing"
	"time"
)

func TestTurnsAreLongOnlyWhileTheLinkIsFast(t *testing.T) {
	var p pace
	now := time.Unix(0, 0)
	for _, phase := range []struct{ bytesPerSecond, want int }{
		{30_000, shortTurn}, {5e6, shortTurn}, {50e6, longTurn}, {5e6, shortTurn}, {50e6, longTurn}, {30_000, shortTurn},
	} {
		for end := now.Add(3 * fastPeriod); now.Before(end); {
			written := p.turn(now)
			now = now.Add(time.Duration(written) * time.Second / time.Duration(phase.bytesPerSecond))
			p.record(written, now)
		}
		if got := p.turn(now); got != phase.want {
			t.Errorf("at %d B/s, a turn has %d bytes, want %d", phase.bytesPerSecond, got, phase.want)
		}
	}
}
