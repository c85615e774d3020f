package lag

import (
	"testing"
	"time"
)

func TestTimeoutGrowsWithDelayAndRecovers(t *testing.T) {
	var m Meter
	now := time.Unix(1000, 0)
	check := func(after, want time.Duration) {
		t.Helper()
		if got := m.ExtendTimeout(time.Second, now.Add(after)).Round(time.Millisecond); got != want {
			t.Errorf("Extend(1s) after %s = %s, want %s", after, got, want)
		}
	}
	m.Observe(now.Add(time.Second), now) // early
	check(0, time.Second)
	m.Observe(now.Add(-2*time.Second), now)
	m.Observe(now.Add(-time.Millisecond), now) // a smaller delay does not replace the peak
	check(0, 7*time.Second)
	check(halfLife, 4*time.Second)
	check(5*time.Minute, time.Second)
	m.Observe(now.Add(-24*time.Hour), now)
	check(0, time.Second+margin*maxDelay)
}
