package resource

import (
	"slices"
	"strings"
)

// Milli is the scale of scalar amounts: 1 CPU is stored as 1000.
const Milli = 1000

// Set is an immutable multiset of resources. The zero value is empty.
//
// Resources with the same allocation role and metadata are stored together in one part. Almost every set has a single
// part (unreserved cpus, mem, disk and ports), so the first part is stored inline. Parts are sorted and are never
// empty, so equal sets have equal parts.
type Set struct {
	head part
	tail []part
}

// Empty reports whether there is nothing in the set.
func (s Set) Empty() bool { return s.head.empty() }

// Parts returns the number of distinct combinations of reservations, disk info and allocation role in the set.
func (s Set) Parts() int { return s.len() }

func (s *Set) len() int {
	if s.head.empty() {
		return 0
	}
	return 1 + len(s.tail)
}

func (s *Set) at(i int) *part {
	if i == 0 {
		return &s.head
	}
	return &s.tail[i-1]
}

// push appends the part p to the set unless p is empty. The part must sort after all existing parts.
func (s *Set) push(p part) {
	switch {
	case p.empty():
	case s.head.empty():
		s.head = p
	default:
		s.tail = append(s.tail, p)
	}
}

// sumParts adds parts that are not empty. It overwrites its argument.
func sumParts(parts []part) Set {
	if len(parts) == 0 {
		return Set{}
	}
	slices.SortStableFunc(parts, func(a, b part) int { return a.compareLabel(&b) })
	sums := parts[:0]
	for len(parts) > 0 {
		n := 1
		for n < len(parts) && parts[0].sameLabel(&parts[n]) {
			n++
		}
		sums, parts = append(sums, addAll(parts[:n])), parts[n:]
	}
	return Set{head: sums[0], tail: append([]part(nil), sums[1:]...)}
}

// addAll adds parts with the same label. Adding them one by one would take quadratic time for many names or ranges.
func addAll(parts []part) part {
	if len(parts) == 1 {
		return parts[0]
	}
	a, b := addAll(parts[:len(parts)/2]), addAll(parts[len(parts)/2:])
	return a.add(&b)
}

// Add returns the sum of both multisets. Scalars saturate at the maximum int64.
func (s Set) Add(o Set) Set {
	if o.Empty() {
		return s
	}
	if s.Empty() {
		return o
	}
	if s.tail == nil && o.tail == nil && s.head.sameLabel(&o.head) {
		return Set{head: s.head.add(&o.head)}
	}
	i, j, n, m := 0, 0, s.len(), o.len()
	out := Set{tail: make([]part, 0, n+m-1)} // the sum has several parts
	for i < n && j < m {
		a, b := s.at(i), o.at(j)
		switch c := a.compareLabel(b); {
		case c < 0:
			out.push(*a)
			i++
		case c > 0:
			out.push(*b)
			j++
		default:
			out.push(a.add(b))
			i++
			j++
		}
	}
	for ; i < n; i++ {
		out.push(*s.at(i))
	}
	for ; j < m; j++ {
		out.push(*o.at(j))
	}
	return out
}

// Sub returns s minus o. Resources that are not in s are ignored, so no amount becomes negative.
func (s Set) Sub(o Set) Set {
	if s.Empty() || o.Empty() {
		return s
	}
	if s.tail == nil && o.tail == nil {
		if !s.head.sameLabel(&o.head) {
			return s
		}
		return Set{head: s.head.sub(&o.head)}
	}
	out := Set{}
	i, j, n, m := 0, 0, s.len(), o.len()
	for i < n {
		a, c := s.at(i), -1
		if j < m {
			c = a.compareLabel(o.at(j))
		}
		switch {
		case c < 0:
			out.push(*a)
			i++
		case c > 0:
			j++
		default:
			out.push(a.sub(o.at(j)))
			i++
			j++
		}
	}
	return out
}

// Contains reports whether all of o is in s.
func (s Set) Contains(o Set) bool {
	if s.tail == nil && o.tail == nil {
		if o.Empty() {
			return true
		}
		return s.head.sameLabel(&o.head) && s.head.contains(&o.head)
	}
	i, n := 0, s.len()
	for j, m := 0, o.len(); j < m; j++ {
		b, c := o.at(j), -1
		for ; i < n; i++ {
			if c = s.at(i).compareLabel(b); c >= 0 {
				break
			}
		}
		if c != 0 || !s.at(i).contains(b) {
			return false
		}
	}
	return true
}

// Equal reports whether both sets hold the same resources. As in Mesos, two fields are ignored: DiskInfo.volume, which
// describes how a disk is mounted, and Persistence.principal, which names the creator of a volume.
func (s Set) Equal(o Set) bool {
	n := s.len()
	if n != o.len() {
		return false
	}
	for i := range n {
		a, b := s.at(i), o.at(i)
		if !a.sameLabel(b) || !a.equal(b) {
			return false
		}
	}
	return true
}

// Sum adds n sets in O(n log n) time.
func Sum(sets ...Set) Set {
	switch len(sets) {
	case 0:
		return Set{}
	case 1:
		return sets[0]
	}
	half := len(sets) / 2
	return Sum(sets[:half]...).Add(Sum(sets[half:]...))
}

// Scalar returns the total of the named scalar, in thousandths. A shared volume counts once, regardless of how many
// tasks use it.
func (s Set) Scalar(name string) int64 {
	sum := int64(0)
	for i, n := 0, s.len(); i < n; i++ {
		sum = saturatingAdd(sum, s.at(i).scalar(name))
	}
	return sum
}

// Ranges returns the union of the named ranges in the set, sorted and coalesced. The caller must not modify them.
func (s Set) Ranges(name string) []Range {
	var out []Range
	for i, n := 0, s.len(); i < n; i++ {
		out = unionRanges(out, s.at(i).ranges(name))
	}
	return out[:len(out):len(out)]
}

// Items returns the sorted items of the named SET resource. The caller must not modify them.
func (s Set) Items(name string) []string {
	var out []string
	for i, n := 0, s.len(); i < n; i++ {
		if v := s.at(i).value(name, typeSet); v != nil {
			out = unionItems(out, v.items)
		}
	}
	return out[:len(out):len(out)]
}

// Names returns the sorted names of the resources in the set.
func (s Set) Names() []string {
	var out []string
	for i, n := 0, s.len(); i < n; i++ {
		out = append(out, s.at(i).names()...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// compareLabel orders parts by allocation role, then unreserved before reserved, and then by the rest of the kind.
func (p *part) compareLabel(o *part) int {
	if c := strings.Compare(p.alloc, o.alloc); c != 0 || p.kind == o.kind {
		return c
	}
	return strings.Compare(p.kind.id(), o.kind.id())
}

func (p *part) sameLabel(o *part) bool {
	return p.alloc == o.alloc && (p.kind == o.kind || p.kind.id() == o.kind.id())
}
