package host

import (
	"slices"
	"testing"
	"time"
)

func TestSideConnectionDialsBackOff(t *testing.T) {
	var s sides
	began := time.Unix(1000, 0)
	var dials []float64
	for at := time.Duration(0); at < 100*time.Second; at += 50 * time.Millisecond {
		if s.mayDial("far", began.Add(at)) {
			dials = append(dials, at.Seconds())
		}
	}
	if want := []float64{0, .25, .75, 1.75, 3.75, 7.75, 15.75, 31.75, 61.75, 91.75}; !slices.Equal(dials, want) {
		t.Errorf("dials were allowed at %v seconds, want %v", dials, want)
	}
	if s.drop("far"); !s.mayDial("far", began.Add(100*time.Second)) {
		t.Error("the backoff was not reset when the main connection closed")
	}
}
