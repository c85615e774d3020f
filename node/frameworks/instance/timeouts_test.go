package instance

import (
	"testing"
	"time"

	"muster/node/frameworks/definition"
)

func TestReplacementWaitsForTheGracePeriodOfVolumes(t *testing.T) {
	for _, c := range []struct {
		volume definition.Volume
		grace  *float64
		want   time.Duration
	}{
		{definition.Volume{HostPath: "/srv"}, nil, 160 * time.Second},
		{definition.Volume{HostPath: "/srv"}, new(5.0), 135 * time.Second},
		{definition.Volume{HostPath: "/srv", Mode: "RO"}, nil, 130 * time.Second},
		{definition.Volume{Secret: "key"}, nil, 130 * time.Second},
	} {
		a := &definition.App{
			Offline: definition.Offline{StopAfter: 100}, KillGracePeriod: c.grace,
			Container: &definition.Container{Volumes: []definition.Volume{c.volume}},
		}
		if got := replaceAfter(a); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
