package encode

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"muster/offers/mesos"
)

// amount is the sum of all resources with the same name and type. Revocable and non-revocable resources are summed
// separately.
type amount struct {
	name   string // includes the suffix _revocable, if any
	milli  int64
	ranges []*mesos.Value_Range
	items  []string
	kind   mesos.Value_Type
}

// StandardScalars lists the scalar resources that are always written, even if they are 0.
var StandardScalars = [...]string{"cpus", "gpus", "mem", "disk"}

// sums caches the encoded form of a list of resources. Most tasks share their list with other tasks.
type sums struct {
	of   []*mesos.Resource
	text []byte
}

// Resources writes resource totals by name: scalars as numbers, and ranges and sets as strings. Revocable resources
// have the suffix _revocable. Mesos: src/common/http.cpp, model(const Resources&).
func (w *Writer) Resources(lists ...[]*mesos.Resource) {
	if w.last == nil || len(lists) != 1 || len(lists[0]) == 0 {
		w.sums(lists...)
		return
	}
	if list := lists[0]; len(w.last.of) != len(list) || &w.last.of[0] != &list[0] {
		*w.last = sums{list, new(Writer).appendTo(w.last.text[:0], func(own *Writer) {
			own.due = false
			own.sums(list)
		})}
	}
	w.sep()
	w.b = append(w.b, w.last.text...)
}

func (w *Writer) sums(lists ...[]*mesos.Resource) {
	sums := make([]amount, 0, 8)
	for _, name := range StandardScalars {
		sums = append(sums, amount{name: name})
	}
	for _, list := range lists {
		for _, r := range list {
			sums = add(sums, r)
		}
	}
	slices.SortStableFunc(sums[len(StandardScalars):], func(a, b amount) int { return cmp.Compare(a.name, b.name) })
	w.open('{')
	for _, s := range sums {
		w.Key(s.name)
		switch s.kind {
		case mesos.Value_RANGES:
			w.Str(rangesText(merged(s.ranges)))
		case mesos.Value_SET:
			slices.Sort(s.items)
			w.Str("{" + strings.Join(slices.Compact(s.items), ", ") + "}")
		default:
			w.Num(float64(s.milli) / 1000)
		}
	}
	w.close('}')
}

func add(sums []amount, r *mesos.Resource) []amount {
	name := r.GetName()
	if r.Revocable != nil {
		name += "_revocable"
	}
	i := slices.IndexFunc(sums, func(s amount) bool { return s.name == name })
	if i < 0 {
		i, sums = len(sums), append(sums, amount{name: name, kind: r.GetType()})
	}
	s := &sums[i]
	s.milli += int64(math.Round(r.GetScalar().GetValue() * 1000))
	s.ranges = append(s.ranges, r.GetRanges().GetRange()...)
	s.items = append(s.items, r.GetSet().GetItem()...)
	return sums
}

// merged sorts ranges and merges those that overlap or are adjacent.
func merged(list []*mesos.Value_Range) []*mesos.Value_Range {
	slices.SortFunc(list, func(a, b *mesos.Value_Range) int { return cmp.Compare(a.GetBegin(), b.GetBegin()) })
	var out []*mesos.Value_Range
	for _, r := range list {
		if n := len(out); n > 0 && r.GetBegin() <= out[n-1].GetEnd()+1 {
			end := max(out[n-1].GetEnd(), r.GetEnd())
			out[n-1] = &mesos.Value_Range{Begin: out[n-1].Begin, End: &end}
			continue
		}
		out = append(out, r)
	}
	return out
}

func rangesText(list []*mesos.Value_Range) string {
	b := []byte{'['}
	for i, r := range list {
		if i > 0 {
			b = append(b, ", "...)
		}
		b = strconv.AppendUint(b, r.GetBegin(), 10)
		b = append(b, '-')
		b = strconv.AppendUint(b, r.GetEnd(), 10)
	}
	return string(append(b, ']'))
}

// attributes writes an agent's attributes as plain values keyed by name.
func (w *Writer) attributes(list []*mesos.Attribute) {
	w.open('{')
	for i, a := range list {
		if slices.ContainsFunc(list[i+1:], func(b *mesos.Attribute) bool { return a.GetName() == b.GetName() }) {
			continue // the last attribute with a given name wins
		}
		w.Key(a.GetName())
		switch a.GetType() {
		case mesos.Value_SCALAR:
			w.Num(a.GetScalar().GetValue())
		case mesos.Value_RANGES:
			w.Str(rangesText(a.GetRanges().GetRange()))
		case mesos.Value_SET:
			w.Str("{" + strings.Join(a.GetSet().GetItem(), ", ") + "}")
		default:
			w.Str(a.GetText().GetValue())
		}
	}
	w.close('}')
}

// ByReservation groups resources by the role that they are reserved for.
func ByReservation(list []*mesos.Resource) (reserved map[string][]*mesos.Resource, unreserved []*mesos.Resource) {
	reserved = map[string][]*mesos.Resource{}
	for _, r := range list {
		if last := r.LastReservation(); last != nil {
			reserved[last.GetRole()] = append(reserved[last.GetRole()], r)
		} else {
			unreserved = append(unreserved, r)
		}
	}
	return reserved, unreserved
}

// ReservedResources writes the reserved resources, grouped by role, and the unreserved resources. Both are written
// twice: as totals and as complete Resource messages.
func (w *Writer) ReservedResources(list []*mesos.Resource) {
	reserved, unreserved := ByReservation(list)
	w.Key("reserved_resources").Reservations(reserved, false)
	w.Key("reserved_resources_full").Reservations(reserved, true)
	w.Key("unreserved_resources").Resources(unreserved)
	w.Key("unreserved_resources_full").FullResources(unreserved)
}

// FullResources writes each resource as a complete message in the endpoint format.
func (w *Writer) FullResources(list []*mesos.Resource) {
	w.pool.used = 0
	Messages(w, w.pool.endpointForm(list))
}

// Reservations writes resources grouped by role. If whole is set, it writes complete Resource messages. Otherwise it
// writes totals.
func (w *Writer) Reservations(by map[string][]*mesos.Resource, whole bool) {
	w.Object(func() {
		if len(by) == 0 {
			return // return early, because sorting allocates
		}
		for _, role := range slices.Sorted(maps.Keys(by)) {
			if w.Key(role); whole {
				w.FullResources(by[role])
			} else {
				w.Resources(by[role])
			}
		}
	})
}
