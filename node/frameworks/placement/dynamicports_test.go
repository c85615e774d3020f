package placement

import (
	"math/rand/v2"
	"slices"
	"testing"

	"muster/node/netmap/exposed"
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

func TestDynamicPortsAvoidNodePortsWhileOthersAreFree(t *testing.T) {
	o, claims := &Offer{}, exposed.Claims{}
	stored, err := exposed.Decode(map[string][]byte{"web": []byte(`{"published": [{"port": 31500}, {"port": 31502}]}`)})
	if err != nil {
		t.Fatal(err)
	}
	claims.AddClusters(stored...)
	(&Batch{offers: []*Offer{o}}).AvoidNodePorts(Policy{KubernetesClaims: func() exposed.Claims { return claims }})
	free, random := []resource.Range{{Begin: 31500, End: 31502}}, rand.New(rand.NewPCG(0, 0))
	if got := o.choosePorts(free, []int{anyPort, 31502}, []uint64{31500}, random); !slices.Equal(got, []uint64{31501, 31502}) {
		t.Errorf("got %v, want 31501 and 31502", got)
	}
	if got := o.choosePorts(free, []int{anyPort, anyPort}, nil, random); len(got) != 2 {
		t.Errorf("with too few other ports: got %v", got)
	}
}
