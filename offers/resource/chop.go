package resource

import "math/bits"

// Chop reduces the set's unreserved, non-revocable scalars to fit the limits. Reserved and revocable resources are
// unchanged. An indivisible disk is either kept whole or dropped.
//
// Unreserved, non-revocable ranges and set items are reduced in proportion. Chop computes the fraction of each scalar
// that is kept, and keeps the largest such fraction of the ranges and items, rounded up. A framework that receives a
// small share therefore does not get all the ports, and some ports remain for the rest of the resources.
func (s Set) Chop(most Limits) Set {
	loose := s.Unreserved().NonRevocable()
	whole := loose.Quantities()
	if most.Contains(whole) {
		return s
	}
	chopped := Set{}
	for i, n := 0, loose.len(); i < n; i++ {
		p := loose.at(i).chop(most)
		most = most.Sub(Set{head: p}.Quantities())
		chopped.push(p)
	}
	return s.Sub(loose).Add(chopped.proportion(whole))
}

// ChopPorts reduces the set's unreserved ports to the given number.
func (s Set) ChopPorts(most uint64) Set {
	ports := s.Unreserved().NonRevocable().Named("ports")
	if ports.Empty() {
		return s
	}
	kept := ports.head
	kept.ports = takeRanges(kept.ports, min(most, countRanges(kept.ports)))
	return s.Sub(ports).Add(Set{head: kept})
}

// Count returns the number of values in the ranges of a resource, such as ports.
func (s Set) Count(name string) uint64 { return countRanges(s.Ranges(name)) }

// chop reduces the part's scalars to fit the limits.
func (p *part) chop(most Limits) part {
	out := *p
	for i := range out.base {
		if most.bounded[i] {
			out.base[i] = min(out.base[i], most.most[i])
		}
	}
	if p.more == nil {
		return out
	}
	var values []value
	for _, v := range p.more.values {
		if bound, bounded := most.Get(v.name); bounded && v.typ == typeScalar {
			v.milli = min(v.milli, bound)
		}
		if !v.empty() {
			values = append(values, v)
		}
	}
	volumes := p.more.volumes
	if most.bounded[disk] {
		volumes = chopVolumes(volumes, most.most[disk]-out.base[disk])
	}
	out.more = newMore(values, volumes)
	return out
}

// chopVolumes returns the volumes that fit in the given space, choosing the smallest first.
func chopVolumes(volumes []volume, room int64) []volume {
	var out []volume
	for _, v := range volumes {
		if v.milli > 0 {
			v.count = min(v.count, room/v.milli)
		}
		if v.count > 0 {
			out = append(out, v)
			room -= v.milli * v.count
		}
	}
	return out
}

// proportion scales down the set's ranges and set items. The scale is the ratio between the set's scalars and the
// scalars in the argument whole.
func (s Set) proportion(whole Quantities) Set {
	kept := s.Quantities()
	share := func(n uint64) uint64 {
		most := uint64(0)
		for name, milli := range whole.All {
			high, low := bits.Mul64(n, uint64(kept.Get(name)))
			part, rest := bits.Div64(high, low, uint64(milli))
			if rest > 0 {
				part++
			}
			most = max(most, part)
		}
		return most
	}
	out := Set{}
	for i, n := 0, s.len(); i < n; i++ {
		p := *s.at(i)
		p.ports = takeRanges(p.ports, share(countRanges(p.ports)))
		if p.more != nil {
			var values []value
			for _, v := range p.more.values {
				v.ranges = takeRanges(v.ranges, share(countRanges(v.ranges)))
				v.items = v.items[:share(uint64(len(v.items)))]
				if !v.empty() {
					values = append(values, v)
				}
			}
			p.more = newMore(values, p.more.volumes)
		}
		out.push(p)
	}
	return out
}
