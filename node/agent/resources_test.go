package agent

import (
	"testing"

	"muster/node/agent/machine"
	"muster/offers/resource"
)

// After a kernel upgrade, the machine may report slightly less memory than was detected and reserved before.
func TestAgentToleratesSmallDropInDetectedResources(t *testing.T) {
	own, err := resource.Parse("cpus:4;mem:1000;disk:500")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		text, reserved string
		starts         bool
	}{
		{"cpus:4", "mem:1010;disk:510", true},
		{"cpus:4", "mem:1100", false},          // more than 5 % is missing
		{"cpus:4;mem:1000", "mem:1010", false}, // the amount is configured, not detected
		{"", "cpus:5", false},
	} {
		made := reserved(t, c.reserved)
		if _, err := machine.WithOperations(machine.AdjustForReservations(own, c.text, made), made); (err == nil) != c.starts {
			t.Errorf("with resources %q and %s reserved, WithOperations() returned error %v; want success = %v",
				c.text, c.reserved, err, c.starts)
		}
	}
}

func TestMissingGPUsAreSubtractedUnlessReserved(t *testing.T) {
	own, err := resource.Parse("cpus:4;gpus:3;gpus(ml):1")
	if err != nil {
		t.Fatal(err)
	}
	made := reserved(t, "gpus:1")
	for missing, want := range []int64{4, 3, 2, 1, 1} {
		got, err := machine.WithOperations(machine.SubtractGPUs(own, missing, made), made)
		if err != nil || got.Scalar("gpus") != want*resource.Milli {
			t.Errorf("with %d missing: got %v, %v; want %d GPUs", missing, got, err, want)
		}
	}
}
