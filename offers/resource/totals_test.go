package resource

import (
	"testing"

	"muster/offers/mesos"
)

func TestTotalsMergeLabeledReservations(t *testing.T) {
	cpu, err := Parse("cpus:1")
	if err != nil {
		t.Fatal(err)
	}
	var sum Set
	for _, label := range []string{"a", "b", "c"} {
		reserved, err := cpu.Reserve(&mesos.Resource_ReservationInfo{
			Type: mesos.Resource_ReservationInfo_DYNAMIC.Enum(), Role: new("db"),
			Labels: &mesos.Labels{Labels: []*mesos.Label{{Key: &label}}},
		})
		if err != nil {
			t.Fatal(err)
		}
		sum = sum.Add(reserved.Totals())
	}
	if sum.Parts() != 1 || sum.ReservedTo("db").Scalar("cpus") != 3*Milli {
		t.Errorf("got %s, want one reservation of 3 CPUs", sum)
	}
}
