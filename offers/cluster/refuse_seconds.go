package cluster

import (
	"math"
	"time"

	"muster/offers/mesos"
)

// DefaultRefusal is the duration of the offer filter when a framework does not specify refuse_seconds.
const DefaultRefusal = 5 * time.Second

// Refusal returns how long declined resources must not be offered to the framework again.
func Refusal(f *mesos.Filters) *time.Duration {
	d := DefaultRefusal
	if s := f.GetRefuseSeconds(); !math.IsNaN(s) && s >= 0 {
		d = duration(s)
	}
	return &d
}
