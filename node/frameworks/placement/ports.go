package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"muster/node/frameworks/definition"
	"muster/offers/mesos"
	"muster/offers/resource"
)

// Special values in the result of hostPorts.
const (
	anyPort = 0
	noPort  = -1
)

// hostPorts returns the host port that each declared port needs: a number, anyPort or noPort.
func hostPorts(a *definition.App) (out []int) {
	optional := func(p *int) int {
		if p == nil {
			return noPort
		}
		return *p
	}
	switch {
	case a.Pod != nil:
		for _, e := range a.Pod.Endpoints() {
			out = append(out, optional(e.HostPort))
		}
	case a.NetworkMode() == definition.HostNetwork:
		for _, p := range a.PortDefinitions {
			if !a.RequirePorts {
				p.Port = anyPort
			}
			out = append(out, p.Port)
		}
	default:
		for _, p := range a.Container.PortMappings {
			out = append(out, optional(p.HostPort))
		}
	}
	return out
}

// FixedHostPorts returns the host ports that a definition requests by number.
func FixedHostPorts(a *definition.App) []int {
	if a.Pod == nil && a.PortCount() == 0 {
		return nil
	}
	return slices.DeleteFunc(hostPorts(a), func(port int) bool { return port <= anyPort })
}

// missingPort returns the first fixed host port of a definition that is not free, or 0.
func missingPort(a *definition.App, free []resource.Range) uint64 {
	for _, port := range FixedHostPorts(a) {
		if !containsPort(free, uint64(port)) {
			return uint64(port)
		}
	}
	return 0
}

// availablePorts returns the ports that a definition may use. The caller must not modify them.
func availablePorts(free resource.Set, a *definition.App) []resource.Range {
	parts := usable(free, a)
	reserved, unreserved := parts[0].Ranges("ports"), parts[1].Ranges("ports")
	if len(reserved) == 0 {
		return unreserved
	}
	return slices.Concat(reserved, unreserved)
}

func containsPort(ranges []resource.Range, port uint64) bool {
	return slices.ContainsFunc(ranges, func(r resource.Range) bool { return r.Begin <= port && port <= r.End })
}

// pickPorts chooses an instance's host ports, or returns a description of the missing ports.
//
// For anyPort, it reuses the instance's previous port at the same position if that port is free. Otherwise it picks a
// port at random, so that a port that was just released is unlikely to be reused immediately. If random is nil,
// pickPorts only checks that there are enough ports.
func pickPorts(free []resource.Range, want []int, previous []uint64, random *rand.Rand) ([]uint64, string) {
	out, used := make([]uint64, len(want)), map[uint64]bool{}
	var available, needed uint64
	for _, r := range free {
		available += r.End - r.Begin + 1
	}
	for i, p := range want {
		if p == anyPort || p != noPort && !used[uint64(p)] { // TCP and UDP mappings can share a port
			needed++
		}
		if p <= anyPort {
			continue
		}
		if !containsPort(free, uint64(p)) {
			return nil, fmt.Sprintf("port %d is not free", p)
		}
		out[i], used[uint64(p)] = uint64(p), true
	}
	if available < needed {
		return nil, fmt.Sprintf("ports: %d of %d are free", available, needed)
	}
	if random == nil {
		return nil, ""
	}
	for i, port := range previous[:min(len(previous), len(want))] {
		if want[i] == anyPort && port != 0 && !used[port] && containsPort(free, port) {
			out[i], used[port] = port, true
		}
	}
	if !slices.Contains(out, 0) {
		return out, ""
	}
	pool, poolSize := dynamicPorts(free)
	for i, p := range want {
		for p == anyPort && out[i] == 0 {
			port := nthPort(free, random.Uint64N(available))
			if poolSize >= needed && !containsPort(pool, port) {
				port = nthPort(pool, random.Uint64N(poolSize))
			}
			if !used[port] {
				out[i], used[port] = port, true
			}
		}
	}
	return out, ""
}

// dynamicPorts returns the free ports that are preferred for random assignment, and how many there are. It excludes
// ports below 10000 and the first 100 ports of the default range, to keep them free for services with fixed ports.
func dynamicPorts(free []resource.Range) (pool []resource.Range, size uint64) {
	pool = make([]resource.Range, 0, len(free)+1)
	for _, r := range free {
		for _, allowed := range []resource.Range{{Begin: 10000, End: 30999}, {Begin: 31100, End: math.MaxUint16}} {
			if begin, end := max(r.Begin, allowed.Begin), min(r.End, allowed.End); begin <= end {
				pool, size = append(pool, resource.Range{Begin: begin, End: end}), size+end-begin+1
			}
		}
	}
	return pool, size
}

// portsAfter returns up to n dynamic ports that follow the port given as last, or none if last is 0. It is used to give
// the tasks on one offer consecutive ports. Random ports would fragment the free ranges, which would make each launch
// slower than the previous one.
func portsAfter(last uint64, n int) (out []uint64) {
	if last == 0 || n == 0 {
		return nil
	}
	pool, size := dynamicPorts([]resource.Range{{Begin: last + 1, End: last + uint64(n)}})
	for i := range size {
		out = append(out, nthPort(pool, i))
	}
	return out
}

func nthPort(free []resource.Range, n uint64) uint64 {
	for _, r := range free {
		size := r.End - r.Begin + 1
		if n < size {
			return r.Begin + n
		}
		n -= size
	}
	return 0
}

// portsOf converts the given ports to resources, keeping the reservations that they have in the source set.
func portsOf(from resource.Set, ports []uint64) (out resource.Set) {
	if len(ports) == 0 {
		return out
	}
	sorted := slices.Clone(ports)
	slices.Sort(sorted)
	sorted = slices.Compact(sorted)
	add := func(r *mesos.Resource, isOffered func(port uint64) bool) {
		r.Ranges = &mesos.Value_Ranges{}
		for n, p := range sorted {
			if p != 0 && isOffered(p) {
				r.Ranges.Range = append(r.Ranges.Range, &mesos.Value_Range{Begin: &sorted[n], End: &sorted[n]})
			}
		}
		if len(r.Ranges.Range) > 0 {
			out = out.Add(resource.Of(r))
		}
	}

	offered := from.Named("ports")
	if offered.Plain() && !offered.Empty() { // a busy node has many ranges, which need not be converted
		ranges := offered.Ranges("ports")
		r := &mesos.Resource{Name: new("ports"), Type: mesos.Value_RANGES.Enum()}
		if roles := offered.AllocatedRoles(); len(roles) > 0 {
			r.AllocationInfo = &mesos.Resource_AllocationInfo{Role: &roles[0]}
		}
		add(r, func(port uint64) bool { return containsPort(ranges, port) })
		return out
	}
	for _, r := range offered.Proto() {
		ranges := r.GetRanges().GetRange()
		add(r, func(port uint64) bool {
			contains := func(v *mesos.Value_Range) bool { return v.GetBegin() <= port && port <= v.GetEnd() }
			return slices.ContainsFunc(ranges, contains)
		})
	}
	return out
}
