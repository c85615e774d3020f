package placement

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// need is the amount of one scalar resource that an instance uses.
type need struct {
	name   string
	reason string // Refusal reason to report if an offer has too little of the resource
	milli  int64
}

// needs returns the resources that one instance uses: CPUs, memory, disk and GPUs, in this order. If withVolumes is
// set, the disk amount includes the persistent volumes on the root disk.
func needs(a *definition.App, withVolumes bool) [4]need {
	cpus, mem, disk := milli(a.CPUs), milli(a.Mem), milli(a.Disk)
	if r := a.ExecutorResources; a.HasCustomExecutor() {
		cpus, mem, disk = cpus+milli(r.CPUs), mem+milli(r.Mem), disk+milli(r.Disk)
	}
	for _, v := range persistent(a) {
		if withVolumes && v.root() {
			disk += milli(v.Size)
		}
	}
	return [4]need{
		{"cpus", InsufficientCPUs, cpus}, {"mem", InsufficientMemory, mem},
		{"disk", InsufficientDisk, disk}, {"gpus", InsufficientGPUs, milli(a.GPUs)},
	}
}

// usable returns the offered resources that a definition may use. Resources that are reserved for the definition's role
// come first. A definition with persistent volumes may use only unreserved resources, because the scheduler has to
// reserve them for the instance. Either set may be empty.
func usable(free resource.Set, a *definition.App) (out [2]resource.Set) {
	accepts := func(role string) bool {
		return len(a.AcceptedResourceRoles) == 0 || slices.Contains(a.AcceptedResourceRoles, role)
	}
	resident := a.IsResident()
	if !resident && a.Role != "*" && accepts(a.Role) {
		out[0] = free.Reserved()
	}
	if resident || accepts("*") {
		out[1] = free.Unreserved()
	}
	return out
}

// take selects the given amount of a resource from the usable parts of an offer. If the offer has too little, it also
// returns a description of the shortage.
func take(free resource.Set, a *definition.App, name string, amount int64) (resource.Set, string) {
	if amount == 0 {
		return resource.Set{}, ""
	}
	parts := usable(free, a)
	out, missing := takeFrom(parts[:], name, amount)
	if missing > 0 {
		return out, fmt.Sprintf("%s: %g of %g are free", name, units(amount-missing), units(amount))
	}
	return out, ""
}

// take is like the function take, and also handles revocable definitions. They never fall back to other resources,
// where they would block non-revocable work (I13).
func (o *Offer) take(a *definition.App, n need) (resource.Set, string) {
	if !a.Revocable {
		return take(o.free, a, n.name, n.milli)
	}
	part, short := take(o.revocable, a, n.name, n.milli)
	switch {
	case short == "":
		return part, ""
	case o.revocable.Empty() && o.oversubscriptionOff != nil && o.oversubscriptionOff(o.Node.Agent):
		return part, "oversubscription is off; `muster node oversubscription` shows how to turn it on"
	}
	return part, "revocable " + short + "; see `muster node oversubscription`"
}

// hasPlainly reports whether ordinary, unreserved resources cover a need. Otherwise take decides, which allocates.
func (o *Offer) hasPlainly(a *definition.App, n need) bool {
	unreserved := usable(o.free, a)[1]
	return !a.Revocable && unreserved.Plain() && unreserved.Scalar(n.name) >= n.milli
}

// takeFrom returns up to the given amount of a resource, and how much is missing. It skips volumes and named disks.
func takeFrom(parts []resource.Set, name string, amount int64) (out resource.Set, missing int64) {
	missing = amount
	for _, part := range parts {
		if missing == 0 {
			break
		}
		for _, r := range part.Named(name).Proto() {
			if r.Disk != nil || missing == 0 {
				continue
			}
			n := min(missing, milli(r.GetScalar().GetValue()))
			r.Scalar.Value = proto.Float64(units(n))
			out = out.Add(resource.Of(r))
			missing -= n
		}
	}
	return out, missing
}

// split separates the given amounts from an instance's resources, for one container or executor.
func split(all []*mesos.Resource, want definition.Amounts) (part, rest []*mesos.Resource) {
	left := map[string]int64{
		"cpus": milli(want.CPUs), "mem": milli(want.Mem), "disk": milli(want.Disk), "gpus": milli(want.GPUs),
	}
	for _, r := range all {
		has := milli(r.GetScalar().GetValue())
		n := min(has, left[r.GetName()])
		if r.GetDisk() != nil || n == 0 {
			rest = append(rest, r)
			continue
		}
		left[r.GetName()] -= n
		part = append(part, withAmount(r, n))
		if has > n {
			rest = append(rest, withAmount(r, has-n))
		}
	}
	return part, rest
}

func withAmount(r *mesos.Resource, milli int64) *mesos.Resource {
	r = proto.CloneOf(r)
	r.Scalar = &mesos.Value_Scalar{Value: proto.Float64(units(milli))}
	return r
}

func milli(v float64) int64 { return int64(v*resource.Milli + 0.5) }

func units(milli int64) float64 { return float64(milli) / resource.Milli }
