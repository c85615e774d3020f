package tenant

import (
	"math"
	"testing"

	"muster/offers/mesos"
	"muster/offers/resource"
)

func TestBurstOfARevocableTaskIsRevocable(t *testing.T) {
	cpus := &mesos.Resource{
		Name: new("cpus"), Type: mesos.Value_SCALAR.Enum(), Scalar: &mesos.Value_Scalar{Value: new(1.0)},
		Revocable: &mesos.Resource_RevocableInfo{},
	}
	for _, c := range []struct {
		limit float64
		tasks int
		want  float64
	}{{3, 1, 2}, {3, -1, -2}, {0.5, 1, 0}, {math.Inf(1), 1, 0}} {
		got := Burst(resource.Of(cpus), map[string]*mesos.Value_Scalar{"cpus": {Value: &c.limit}}, c.tasks)
		if got != (Usage{Revocable: NewAmounts(c.want, 0, 0, 0)}) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
