package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"muster/offers/resource"
)

func TestRandomPortsAvoidTheFixedRangesWhileOthersAreFree(t *testing.T) {
	free := []resource.Range{{Begin: 80, End: 80}, {Begin: 31000, End: 31101}}
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		got, problem := pickPorts(free, []int{anyPort, anyPort}, nil, random)
		if slices.Sort(got); !slices.Equal(got, []uint64{31100, 31101}) {
			t.Errorf("seed %d: got ports %v (problem %q), want 31100 and 31101", seed, got, problem)
		}
		if got, problem = pickPorts(free, []int{anyPort, anyPort, anyPort}, nil, random); len(got) != 3 {
			t.Errorf("seed %d: failed to pick three ports: %s", seed, problem)
		}
	}
}
