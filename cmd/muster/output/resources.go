package output

import (
	"fmt"
	"math"
	"strings"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// SumScalars sums scalar resources by name. It skips revocable resources, which are not part of an agent's total.
func SumScalars(list []*mesos.Resource) map[string]float64 {
	sums := map[string]float64{}
	for _, r := range list {
		if r.Scalar != nil && r.Revocable == nil {
			sums[r.GetName()] += r.GetScalar().GetValue()
		}
	}
	return sums
}

// Round rounds an amount to thousandths, the precision with which resources are allocated.
func Round(v float64) float64 { return math.Round(v*resource.Milli) / resource.Milli }

// FormatResources formats resources on one line, listing revocable ones separately. It returns "-" for no resources.
func FormatResources(list []*mesos.Resource) string {
	set, err := resource.FromProto(list)
	if err != nil || set.Empty() {
		return "-"
	}
	var parts []string
	for _, name := range []string{"cpus", "gpus", "mem", "disk"} {
		for mark, part := range []resource.Set{set.NonRevocable(), set.Revocable()} {
			if v := part.Scalar(name); v > 0 {
				parts = append(parts, fmt.Sprintf("%s%s:%g", name, []string{"", "{REV}"}[mark], float64(v)/resource.Milli))
			}
		}
	}
	for _, r := range set.Ranges("ports") {
		parts = append(parts, fmt.Sprintf("ports:%d-%d", r.Begin, r.End))
	}
	return strings.Join(parts, " ")
}
