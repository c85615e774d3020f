package resource

import (
	"cmp"
	"math"
	"slices"
)

// Range is an inclusive range of numbers from Begin to End.
type Range struct{ Begin, End uint64 }

// The functions in this file work on lists of ranges that are sorted, disjoint and non-adjacent. A list is immutable
// once it is built, so results may share memory with arguments.

// touches reports whether b overlaps a or is adjacent to it. b must not begin before a.
func (a Range) touches(b Range) bool {
	return a.End == math.MaxUint64 || b.Begin <= a.End+1
}

// coalesce sorts rs in place and merges overlapping and adjacent ranges.
func coalesce(rs []Range) []Range {
	slices.SortFunc(rs, func(a, b Range) int { return cmp.Compare(a.Begin, b.Begin) })
	out := rs[:0]
	for _, r := range rs {
		out = appendRange(out, r)
	}
	return out
}

// appendRange appends r to out. If r overlaps or is adjacent to the last range in out, the two are merged. r must not
// begin before that last range.
func appendRange(out []Range, r Range) []Range {
	if n := len(out); n > 0 && out[n-1].touches(r) {
		out[n-1].End = max(out[n-1].End, r.End)
		return out
	}
	return append(out, r)
}

func unionRanges(a, b []Range) []Range {
	if len(a) == 0 {
		return b
	}
	if len(b) == 0 || sameRanges(a, b) {
		return a
	}
	out := make([]Range, 0, len(a)+len(b))
	i, j := 0, 0
	for i < len(a) || j < len(b) {
		if j == len(b) || i < len(a) && a[i].Begin <= b[j].Begin {
			out = appendRange(out, a[i])
			i++
		} else {
			out = appendRange(out, b[j])
			j++
		}
	}
	return out
}

func subtractRanges(a, b []Range) []Range {
	if len(a) == 0 || len(b) == 0 {
		return a
	}
	if sameRanges(a, b) {
		return nil
	}
	out := make([]Range, 0, len(a)+len(b))
	j := 0
	for _, r := range a {
		for ; j < len(b) && b[j].End < r.Begin; j++ {
		}
		left, k := true, j
		for ; k < len(b) && b[k].Begin <= r.End; k++ {
			if b[k].Begin > r.Begin {
				out = append(out, Range{r.Begin, b[k].Begin - 1})
			}
			if b[k].End >= r.End {
				left = false
				break
			}
			r.Begin = b[k].End + 1
		}
		j = k
		if left {
			out = append(out, r)
		}
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

func containsRanges(a, b []Range) bool {
	if len(b) == 0 || sameRanges(a, b) {
		return true
	}
	i := 0
	for _, r := range b {
		for i < len(a) && a[i].End < r.End {
			i++
		}
		if i == len(a) || a[i].Begin > r.Begin {
			return false
		}
	}
	return true
}

// sameRanges reports whether a and b are the same slice in memory. Callers use it to skip comparing the elements.
func sameRanges(a, b []Range) bool {
	return len(a) == len(b) && len(a) > 0 && &a[0] == &b[0]
}

// countRanges returns the total number of values in the ranges.
func countRanges(rs []Range) uint64 {
	n := uint64(0)
	for _, r := range rs {
		n += r.End - r.Begin + 1
	}
	return n
}

// takeRanges selects n values from rs while keeping fragmentation low. It takes the values from the start of the
// smallest range that is large enough. If no range is large enough, it takes the whole largest range and repeats for
// the remaining values.
func takeRanges(rs []Range, n uint64) []Range {
	if n >= countRanges(rs) {
		return rs
	}
	left := slices.Clone(rs)
	slices.SortStableFunc(left, func(a, b Range) int { return cmp.Compare(a.End-a.Begin, b.End-b.Begin) })
	var out []Range
	for n > 0 {
		at, _ := slices.BinarySearchFunc(left, n, func(r Range, n uint64) int { return cmp.Compare(r.End-r.Begin+1, n) })
		at = min(at, len(left)-1)
		r := left[at]
		if r.End-r.Begin >= n {
			r.End = r.Begin + n - 1
		}
		out, left = append(out, r), left[:at]
		n -= r.End - r.Begin + 1
	}
	return coalesce(out)
}
