package services

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"muster/node/frameworks/app"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// usable are the parts of an offer that a service may use: what is reserved for its role first.
func usable(left resource.Set, a *app.App) []resource.Set {
	reserved, open := left.Reserved(), left.Unreserved()
	accepts := func(role string) bool {
		return len(a.AcceptedResourceRoles) == 0 || slices.Contains(a.AcceptedResourceRoles, role)
	}
	var out []resource.Set
	if a.Role != "*" && accepts(a.Role) {
		out = append(out, reserved)
	}
	if accepts("*") {
		out = append(out, open)
	}
	return out
}

// take returns so much of a resource, or what it is short of.
func take(left resource.Set, a *app.App, name string, milli int64) (resource.Set, string) {
	var out resource.Set
	missing := milli
	for _, part := range usable(left, a) {
		for _, r := range part.Named(name).Proto() {
			if r.Disk != nil || missing == 0 {
				continue
			}
			n := min(missing, int64(r.GetScalar().GetValue()*resource.Milli+0.5))
			v := float64(n) / resource.Milli
			r.Scalar.Value = &v
			out = out.Add(resource.Of(r))
			missing -= n
		}
	}
	if missing > 0 {
		return out, fmt.Sprintf("%s: %g of %g are free", name, float64(milli-missing)/resource.Milli, float64(milli)/resource.Milli)
	}
	return out, ""
}

// wanted are the host ports that instances need: 0 is any, -1 none.
func wanted(a *app.App) (out []int) {
	if a.Pod != nil {
		for _, e := range a.Pod.Endpoints() {
			if out = append(out, -1); e.HostPort != nil {
				out[len(out)-1] = *e.HostPort
			}
		}
		return out
	}
	if a.Mode() == app.HostNetwork {
		for _, p := range a.PortDefinitions {
			if !a.RequirePorts {
				p.Port = 0
			}
			out = append(out, p.Port)
		}
		return out
	}
	for _, p := range a.Container.PortMappings {
		if p.HostPort == nil {
			out = append(out, -1)
		} else {
			out = append(out, *p.HostPort)
		}
	}
	return out
}

// pickPorts chooses the host ports of an instance: those that may be any at random, so that one that has
// just been given back is not taken at once. Without random it only says whether there are enough.
func pickPorts(left resource.Set, a *app.App, random *rand.Rand) ([]uint64, string) {
	want := wanted(a)
	var free []resource.Range
	for _, part := range usable(left, a) {
		free = append(free, part.Ranges("ports")...)
	}
	count, used := uint64(0), map[uint64]bool{}
	for _, r := range free {
		count += r.End - r.Begin + 1
	}
	out := make([]uint64, len(want))
	for i, p := range want {
		if p <= 0 {
			continue
		}
		port := uint64(p)
		if used[port] || !slices.ContainsFunc(free, func(r resource.Range) bool { return r.Begin <= port && port <= r.End }) {
			return nil, fmt.Sprintf("port %d is not free", p)
		}
		out[i], used[port] = port, true
	}
	open := uint64(0)
	for _, p := range want {
		if p == 0 {
			open++
		}
	}
	if count-uint64(len(used)) < open {
		return nil, fmt.Sprintf("ports: %d of %d are free", count, len(want))
	}
	if random == nil {
		return nil, ""
	}
	for i, p := range want {
		for p == 0 && out[i] == 0 {
			if port := nth(free, random.Uint64N(count)); !used[port] {
				out[i], used[port] = port, true
			}
		}
	}
	return out, ""
}

func nth(free []resource.Range, n uint64) uint64 {
	for _, r := range free {
		if size := r.End - r.Begin + 1; n < size {
			return r.Begin + n
		} else {
			n -= size
		}
	}
	return 0
}

// portsOf are the parts of an offer that hold ports.
func portsOf(left resource.Set, ports []uint64) (out resource.Set) {
	for _, r := range left.Named("ports").Proto() {
		var mine []uint64
		for _, p := range ports {
			for _, v := range r.GetRanges().GetRange() {
				if p != 0 && v.GetBegin() <= p && p <= v.GetEnd() {
					mine = append(mine, p)
				}
			}
		}
		if len(mine) > 0 {
			r.Ranges = &mesos.Value_Ranges{}
			for _, p := range mine {
				r.Ranges.Range = append(r.Ranges.Range, &mesos.Value_Range{Begin: &p, End: &p})
			}
			out = out.Add(resource.Of(r))
		}
	}
	return out
}
