package tenant

import (
	"fmt"
	"maps"
	"math"
	"slices"
)

// Resources are the names of the resources that a quota can limit, in the order of Amounts.
var Resources = [...]string{"cpus", "mem", "disk", "gpus"}

// Quota limits resources by name. Memory and disk are in MiB. A resource without an entry is unlimited.
type Quota map[string]float64

// maxAmount keeps sums of Amounts from overflowing.
const maxAmount = 1e10

func (q Quota) validate() error {
	for _, name := range slices.Sorted(maps.Keys(q)) {
		if !slices.Contains(Resources[:], name) {
			return fmt.Errorf("quota: got the resource %.40q, expected one of %q", name, Resources)
		}
		if valid := q[name] >= 0 && q[name] <= maxAmount; !valid {
			return fmt.Errorf("quota.%s: got %v, expected a number from 0 to %.0f", name, q[name], maxAmount)
		}
	}
	return nil
}

// Quotas holds the settings whose quotas cover a path, outermost first. All of them apply.
type Quotas []Settings

// QuotasOf returns the quotas of the service, job or framework with the given path.
func (all Groups) QuotasOf(member string) Quotas {
	return slices.DeleteFunc(all.Enclosing(member), func(s Settings) bool { return len(s.Quota) == 0 })
}

// Limiting returns the group that has the lowest limit for a resource, if any has one.
func (q Quotas) Limiting(resource string) (group Settings, found bool) {
	for _, s := range q {
		if limit, limited := s.Quota[resource]; limited && (!found || limit < group.Quota[resource]) {
			group, found = s, true
		}
	}
	return group, found
}

// Lowest returns the lowest limit of each resource, or nil if there are no quotas.
func (q Quotas) Lowest() Quota {
	if len(q) == 0 {
		return nil
	}
	lowest := Quota{}
	for _, name := range Resources {
		if group, found := q.Limiting(name); found {
			lowest[name] = group.Quota[name]
		}
	}
	return lowest
}

// Amounts holds an amount of each of the Resources, in thousandths.
type Amounts [len(Resources)]int64

// NewAmounts converts whole units to Amounts.
func NewAmounts(cpus, mem, disk, gpus float64) Amounts {
	return Amounts{milli(cpus), milli(mem), milli(disk), milli(gpus)}
}

func milli(v float64) int64 { return int64(math.Round(min(v, maxAmount) * 1000)) }

// Add returns the sum of a and b.
func (a Amounts) Add(b Amounts) Amounts {
	for n := range a {
		a[n] += b[n]
	}
	return a
}

// Sub returns the difference between a and b, which can be negative.
func (a Amounts) Sub(b Amounts) Amounts { return a.Add(b.Times(-1)) }

// Times returns a multiple of a.
func (a Amounts) Times(count int) Amounts {
	for n := range a {
		a[n] *= int64(count)
	}
	return a
}

// Max returns the larger amount of each resource.
func (a Amounts) Max(b Amounts) Amounts {
	for n := range a {
		a[n] = max(a[n], b[n])
	}
	return a
}

// ByName returns the amounts in whole units.
func (a Amounts) ByName() map[string]float64 {
	out := map[string]float64{}
	for n, name := range Resources {
		out[name] = float64(a[n]) / 1000
	}
	return out
}
