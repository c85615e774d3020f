package browse

import (
	"testing"

	"muster/offers/resource"
)

func TestLentResourcesDoNotEnlargeANode(t *testing.T) {
	total, err := resource.Parse("cpus:4;mem:100;cpus{REV}:3;mem{REV}:50")
	if got := machineAmountsOf(total.Proto()); err != nil || got != (amounts{CPUs: 4, Mem: 100, Revocable: 3}) {
		t.Errorf("got %+v, %v", got, err)
	}
}
