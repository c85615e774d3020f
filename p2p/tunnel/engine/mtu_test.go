package engine

import (
	"testing"
	"time"
)

func TestSizeProbesOutlastTheMeasurement(t *testing.T) {
	measured := time.Unix(1e9, 0)
	for age, want := range map[time.Duration]bool{measurementTTL + keepaliveInterval: true, time.Hour: false} {
		p := path{searches: eagerSearches + 1, mtu: measurement{1280, measured}}
		if got := p.startRound(measured.Add(age)).sizes; got != want {
			t.Errorf("%v after the measurement: sends size probes = %t, want %t", age, got, want)
		}
	}
}
