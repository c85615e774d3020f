package cluster

import (
	"math"
	"time"

	"muster/offers/mesos"
)

// DefaultRefusal is how long a framework is not offered again what it declined
// without saying how long.
const DefaultRefusal = 5 * time.Second

// Refusal returns for how long declined resources are not to be offered again.
func Refusal(f *mesos.Filters) *time.Duration {
	d := DefaultRefusal
	if s := f.GetRefuseSeconds(); !math.IsNaN(s) && s >= 0 {
		d = duration(s)
	}
	return &d
}
