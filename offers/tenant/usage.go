package tenant

import (
	"cmp"
	"errors"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// Usage is the part of a group's quota that some of its tasks use.
type Usage struct {
	Ordinary   Amounts
	Revocable  Amounts // counts only against other revocable work (I13)
	Incomplete bool    // a new leader does not know all tasks yet
}

// UsageOf returns the usage of tasks that have the given resources.
func UsageOf(s resource.Set) Usage {
	ordinary := amountsOf(s.NonRevocable())
	return Usage{Ordinary: ordinary, Revocable: amountsOf(s).Sub(ordinary)}
}

func amountsOf(s resource.Set) Amounts { return AmountsOf(s.Quantities()) }

// AmountsOf returns the quantities of the Resources.
func AmountsOf(q resource.Quantities) (a Amounts) {
	for n, name := range Resources {
		a[n] = q.Get(name)
	}
	return a
}

// Burst returns by how much the finite limits of n tasks exceed their requests. That counts towards a quota too.
func Burst(requests resource.Set, limits map[string]*mesos.Value_Scalar, n int) Usage {
	var a Amounts
	for at, name := range Resources {
		if limit := limits[name].GetValue(); limit > 0 && limit < maxAmount {
			a[at] = max(0, milli(limit)-requests.Scalar(name))
		}
	}
	if a != (Amounts{}) && !requests.Revocable().Empty() {
		return Usage{Revocable: a.Times(n)}
	}
	return Usage{Ordinary: a.Times(n)}
}

// Add returns the sum of u and other.
func (u Usage) Add(other Usage) Usage {
	return Usage{u.Ordinary.Add(other.Ordinary), u.Revocable.Add(other.Revocable), u.Incomplete || other.Incomplete}
}

// Total returns the ordinary and the revocable usage together.
func (u Usage) Total() Amounts { return u.Ordinary.Add(u.Revocable) }

// CheckUsage returns the reason why the quota does not allow more usage, if it does not.
func (s Settings) CheckUsage(used, more Usage) error {
	if used.Incomplete && len(s.Quota) > 0 && more != (Usage{}) {
		return errors.New("the new leader is still counting the usage of the group's quota")
	}
	return cmp.Or(s.CheckQuota(used.Ordinary, more.Ordinary), s.CheckQuota(used.Total(), more.Revocable))
}

// Remaining returns the part of the quota that is not in use.
func (q Quota) Remaining(used Amounts) resource.Limits {
	left := map[string]*mesos.Value_Scalar{}
	for n, name := range Resources {
		if limit, limited := q[name]; limited {
			left[name] = &mesos.Value_Scalar{Value: new(float64(max(0, milli(limit)-used[n])) / 1000)}
		}
	}
	return resource.LimitsOf(left)
}
