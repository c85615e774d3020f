package nodeimage

import (
	"testing"
	"time"
)

func TestDefaultVersionExpiresAfterItsLastDay(t *testing.T) {
	last, err := time.Parse(time.DateOnly, DefaultEndOfLife)
	if err != nil || DefaultHasExpired(last) || !DefaultHasExpired(last.AddDate(0, 0, 1)) {
		t.Errorf("the version does not expire on the day after %s: %v", DefaultEndOfLife, err)
	}
}
