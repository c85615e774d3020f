package offers

import (
	"errors"
	"fmt"
	"testing"

	"muster/offers/core/cluster"

	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// TestConfiguredWeightsApplyOnlyInitially checks that weights set by an operator take precedence over the configuration
// of a later leader.
func TestConfiguredWeightsApplyOnlyInitially(t *testing.T) {
	w := newWorld(t, cluster.Config{Weights: map[string]float64{"a": 2, "b": 3}})
	if got := w.registry.Weight("a"); got != 2 || w.registry.Weight("b") != 3 || len(w.view.Weights()) != 2 {
		t.Errorf("role a has weight %g in the registry and the view has %v, want a = 2 and b = 3",
			got, w.view.Weights())
	}
	if err := w.registry.Apply(updateWeights([]*mesos.WeightInfo{{Role: new("a"), Weight: proto.Float64(5)}})); err != nil {
		t.Fatal(err)
	}
	w.failover()
	if got := w.registry.Weight("a"); got != 5 {
		t.Errorf("the weight of role a is %g after a failover, want 5", got)
	}
}

// verifyRoles checks that the allocator and the view report the same quota consumption. The two compute it
// independently.
func (w *world) verifyRoles() error {
	var errs []error
	consumed := w.core.roles.consumed()
	for _, r := range w.view.Roles() {
		if got := consumed(r.Name); !got.Equal(r.Consumed) {
			errs = append(errs, fmt.Errorf("role %s consumes %s, but the published view shows %s",
				r.Name, got, r.Consumed))
		}
	}
	return errors.Join(errs...)
}
