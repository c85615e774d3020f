package plateau

import (
	"fmt"
	"slices"
)

// Limit is the growth that a series may have in its second half.
const Limit = 0.05

const minSamples = 5 // leaves three for the second half

// Growth returns how much evenly spaced samples grow during their second half, as a fraction of that half's median. A
// median below floor counts as floor, which must be positive, so that noise around zero is no growth.
//
// The trend is the median slope between all pairs of samples (the Theil-Sen estimator). A late garbage collection or one
// burst therefore neither causes nor hides a growth.
func Growth(samples []float64, floor float64) (float64, error) {
	if len(samples) < minSamples {
		return 0, fmt.Errorf("got %d samples, need at least %d", len(samples), minSamples)
	}
	half := samples[len(samples)/2:]
	var slopes []float64
	for i, earlier := range half {
		for distance, later := range half[i+1:] {
			slopes = append(slopes, (later-earlier)/float64(distance+1))
		}
	}
	return median(slopes) * float64(len(half)-1) / max(median(half), floor), nil
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
