package versus

import (
	"fmt"
	"testing"
	"testing/synctest"
)

func TestSystemsAlternateAfterWarmUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turn := 0.0
		r, err := alternate(t.Context(), []float64{10, 20}, 3, func(system float64) (sample, error) {
			turn++
			return sample{Up: system + turn}, nil
		})
		if got, want := fmt.Sprint(r.Muster[Up], r.Other[Up], err), "[14 15 18] [23 26 27] <nil>"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
