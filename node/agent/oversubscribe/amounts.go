package oversubscribe

import (
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Amounts holds a number of CPUs and an amount of memory in bytes.
type Amounts struct {
	CPUs float64 `json:"cpus"`
	Mem  float64 `json:"mem_bytes"`
}

func (a *Amounts) add(cpus, mem float64) { a.CPUs, a.Mem = a.CPUs+cpus, a.Mem+mem }

// split returns the sum of the non-revocable resources and the sum of the revocable resources.
func split(rs []*mesos.Resource) (nonRevocable, revocable Amounts) {
	for _, r := range rs {
		to := &nonRevocable
		if r.GetRevocable() != nil {
			to = &revocable
		}
		switch r.GetName() {
		case "cpus":
			to.CPUs += r.GetScalar().GetValue()
		case "mem":
			to.Mem += r.GetScalar().GetValue() * (1 << 20)
		}
	}
	return nonRevocable, revocable
}

// revocable converts the amounts to a set of revocable resources.
func (a Amounts) revocable() resource.Set {
	var out []*mesos.Resource
	add := func(name string, v float64) {
		if v > 0 {
			out = append(out, &mesos.Resource{Name: &name, Type: mesos.Value_SCALAR.Enum(),
				Scalar: &mesos.Value_Scalar{Value: &v}, Revocable: &mesos.Resource_RevocableInfo{}})
		}
	}
	add("cpus", a.CPUs)
	add("mem", a.Mem/(1<<20))
	set, err := resource.FromProto(out)
	if err != nil {
		return resource.Set{} // cannot happen: the amounts are finite and positive
	}
	return set
}
