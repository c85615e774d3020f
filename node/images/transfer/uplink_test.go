package transfer

import (
	"testing"
	"time"
)

// The source of a standby copy scans its volume before it sends any data.
func TestPacerDoesNotMeasureAnIdleStream(t *testing.T) {
	var p pacer
	for range 2 * warmUp {
		p.update(time.Millisecond, 100)
	}
	p.update(time.Second, 100)
	if got := p.update(time.Second, 100); got != 0 {
		t.Errorf("two delays have limited the rate to %g bytes per second before the transfer began", got)
	}
}
