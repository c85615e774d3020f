package validate

import (
	"math"
	"strings"

	"muster/offers/mesos"
	"muster/offers/resource"
)

// Weights validates role weights and returns them with white space trimmed from the role names.
func Weights(infos []*mesos.WeightInfo) ([]*mesos.WeightInfo, error) {
	var out []*mesos.WeightInfo
	for _, w := range infos {
		role := strings.TrimSpace(w.GetRole())
		if err := resource.ValidateRole(role); err != nil {
			return nil, mesos.Errorf(": Invalid role '%s': %v", role, err)
		}
		if v := w.GetWeight(); !(v > 0) || math.IsInf(v, 1) {
			return nil, mesos.Errorf(" for role '%s': Invalid weight '%v': Weights must be positive", role, v)
		}
		out = append(out, &mesos.WeightInfo{Role: new(role), Weight: w.Weight})
	}
	return out, nil
}
