package resource

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/offers/mesos"
)

// Quantities is an immutable set of scalar totals, by name and in thousandths. It has no roles, reservations or disk
// info. The zero value is empty.
type Quantities struct {
	base [numBase]int64
	more []quantity // custom scalars, sorted by name
}

type quantity struct {
	name  string
	milli int64
}

// Quantities sums the scalars of the set. A shared volume counts once.
func (s Set) Quantities() Quantities {
	var q Quantities
	for i, n := 0, s.len(); i < n; i++ {
		p := s.at(i)
		for j, v := range p.base {
			q.base[j] = saturatingAdd(q.base[j], v)
		}
		if p.more == nil {
			continue
		}
		q.base[disk] = saturatingAdd(q.base[disk], p.volumes())
		for _, v := range p.more.values {
			if v.typ == typeScalar {
				q = q.Add(Quantities{more: []quantity{{v.name, v.milli}}})
			}
		}
	}
	return q
}

// ParseQuantities parses quantities of the form "cpus:0.01;mem:32".
func ParseQuantities(text string) (Quantities, error) {
	scalars, err := parseScalars(text)
	if err != nil {
		return Quantities{}, err
	}
	return QuantitiesFromProto(scalars)
}

func parseScalars(text string) (map[string]*mesos.Value_Scalar, error) {
	rs, err := parseSimple(text)
	if err != nil {
		return nil, fmt.Errorf("parse quantities: %w", err)
	}
	scalars := make(map[string]*mesos.Value_Scalar, len(rs))
	for _, r := range rs {
		if r.GetType() != mesos.Value_SCALAR || r.Role != nil || r.Revocable != nil || scalars[r.GetName()] != nil {
			return nil, fmt.Errorf("parse quantities: %w: %q: want one plain scalar", ErrInvalid, r.GetName())
		}
		scalars[r.GetName()] = r.Scalar
	}
	return scalars, nil
}

// QuantitiesFromProto validates scalars and converts them to Quantities.
func QuantitiesFromProto(scalars map[string]*mesos.Value_Scalar) (Quantities, error) {
	var q Quantities
	for _, name := range slices.Sorted(maps.Keys(scalars)) { // sorted, so that the error is deterministic
		milli, err := quantityFromProto(name, scalars[name])
		if err != nil {
			return Quantities{}, err
		}
		switch i := baseIndex(name); {
		case i >= 0:
			q.base[i] = milli
		case milli > 0:
			q.more = append(q.more, quantity{name, milli})
		}
	}
	slices.SortFunc(q.more, compareQuantity)
	return q, nil
}

// QuantitiesOf converts scalars that have already been validated. If any scalar is invalid nevertheless, it returns the
// zero value. A value that an older leader accepted therefore cannot crash this leader.
func QuantitiesOf(scalars map[string]*mesos.Value_Scalar) Quantities {
	q, _ := QuantitiesFromProto(scalars)
	return q
}

func quantityFromProto(name string, scalar *mesos.Value_Scalar) (int64, error) {
	if name == "" {
		return 0, fmt.Errorf("%w: name is empty", ErrInvalid)
	}
	if err := validateScalar(scalar.GetValue()); err != nil {
		return 0, fmt.Errorf("%w: %q: %w", ErrInvalid, name, err)
	}
	return toMilli(scalar.GetValue()), nil
}

// Proto returns the quantities as resources without a role.
func (q Quantities) Proto() []*mesos.Resource {
	var out []*mesos.Resource
	for name, milli := range q.All {
		out = append(out, &mesos.Resource{
			Name: new(name), Type: mesos.Value_SCALAR.Enum(),
			Scalar: &mesos.Value_Scalar{Value: new(float64(milli) / Milli)},
		})
	}
	return out
}

func compareQuantity(a, b quantity) int { return cmp.Compare(a.name, b.name) }

// Get returns the named scalar in thousandths.
func (q Quantities) Get(name string) int64 {
	if i := baseIndex(name); i >= 0 {
		return q.base[i]
	}
	i, found := slices.BinarySearchFunc(q.more, quantity{name: name}, compareQuantity)
	if !found {
		return 0
	}
	return q.more[i].milli
}

// Empty reports whether every quantity is zero.
func (q Quantities) Empty() bool { return q.base == [numBase]int64{} && len(q.more) == 0 }

// Add returns the sum of q and o.
func (q Quantities) Add(o Quantities) Quantities {
	for i, v := range o.base {
		q.base[i] = saturatingAdd(q.base[i], v)
	}
	q.more = mergeSorted(q.more, o.more, compareQuantity,
		func(a, b quantity) quantity { return quantity{a.name, saturatingAdd(a.milli, b.milli)} })
	return q
}

// Sub returns q minus o. No amount drops below zero.
func (q Quantities) Sub(o Quantities) Quantities {
	for i, v := range o.base {
		q.base[i] = max(0, q.base[i]-v)
	}
	if len(q.more) == 0 || len(o.more) == 0 {
		return q
	}
	var left []quantity
	for _, v := range q.more {
		if v.milli -= o.Get(v.name); v.milli > 0 {
			left = append(left, v)
		}
	}
	q.more = left
	return q
}

// Max returns the larger amount of each scalar in q and o.
func (q Quantities) Max(o Quantities) Quantities {
	for i, v := range o.base {
		q.base[i] = max(q.base[i], v)
	}
	q.more = mergeSorted(q.more, o.more, compareQuantity,
		func(a, b quantity) quantity { return quantity{a.name, max(a.milli, b.milli)} })
	return q
}

// Min returns the element-wise minimum of q and o.
func (q Quantities) Min(o Quantities) Quantities { return q.Sub(q.Sub(o)) }

// AsRevocable returns the quantities as unreserved revocable resources.
func (q Quantities) AsRevocable() Set {
	rs := q.Proto()
	for _, r := range rs {
		r.Revocable = &mesos.Resource_RevocableInfo{}
	}
	return Of(rs...)
}

// Contains reports whether q has at least as much of every scalar as o.
func (q Quantities) Contains(o Quantities) bool {
	for i, v := range o.base {
		if q.base[i] < v {
			return false
		}
	}
	for _, v := range o.more {
		if q.Get(v.name) < v.milli {
			return false
		}
	}
	return true
}

// Equal reports whether all quantities are equal.
func (q Quantities) Equal(o Quantities) bool { return q.base == o.base && slices.Equal(q.more, o.more) }

// All calls yield for each nonzero quantity: cpus, gpus, mem and disk first, then the others sorted by name.
func (q Quantities) All(yield func(name string, milli int64) bool) {
	for i, v := range q.base {
		if v != 0 && !yield(baseNames[i], v) {
			return
		}
	}
	for _, v := range q.more {
		if !yield(v.name, v.milli) {
			return
		}
	}
}

// String formats the quantities in the syntax that ParseQuantities accepts.
func (q Quantities) String() string {
	var texts []string
	for name, milli := range q.All {
		texts = append(texts, name+":"+formatMilli(milli))
	}
	return strings.Join(texts, ";")
}

// MarshalText returns the same text as String. It is used for JSON encoding.
func (q Quantities) MarshalText() ([]byte, error) { return []byte(q.String()), nil }

// UnmarshalText parses the output of MarshalText.
func (q *Quantities) UnmarshalText(text []byte) (err error) {
	*q, err = ParseQuantities(string(text))
	return err
}

// DominantShare divides each scalar in q by the same scalar in total, and returns the largest of these fractions.
// Dominant Resource Fairness compares roles and frameworks by this value. Scalars that are not in total are ignored.
func (q *Quantities) DominantShare(total *Quantities) float64 {
	share := 0.0
	for i, v := range q.base {
		if v != 0 && total.base[i] > 0 {
			share = max(share, float64(v)/float64(total.base[i]))
		}
	}
	for _, v := range q.more {
		if t := total.Get(v.name); t > 0 {
			share = max(share, float64(v.milli)/float64(t))
		}
	}
	return share
}

// Without returns q without the named scalars.
func (q Quantities) Without(names ...string) Quantities {
	more := make([]quantity, 0, len(q.more))
	for _, v := range q.more {
		if !slices.Contains(names, v.name) {
			more = append(more, v)
		}
	}
	q.more = more
	for _, name := range names {
		if i := baseIndex(name); i >= 0 {
			q.base[i] = 0
		}
	}
	return q
}
