package cli

import (
	"testing"
	"time"
)

func TestSinceAcceptsDays(t *testing.T) {
	var s TimeValue
	if err := s.Set("1d"); err != nil || time.Since(s.Time).Round(time.Hour) != 24*time.Hour {
		t.Errorf("got %v, %v", s.Time, err)
	}
	for text, valid := range map[string]bool{"10m": true, "2020-01-31T08:00:00Z": true, "-1d": false, "1": false} {
		if err := s.Set(text); (err == nil) != valid {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
