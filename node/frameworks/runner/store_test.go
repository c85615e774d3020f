package runner

import (
	"errors"
	"testing"

	"muster/offers/registry"
)

func TestNetworkEntriesNeedUpgradedVoters(t *testing.T) {
	const lastKindWithoutNetwork = 35
	r := New(Config[*counter, string]{
		Store: "s",
		Propose: func(op *registry.Op, done func(error)) {
			if op.Kind() > lastKindWithoutNetwork {
				done(registry.ErrTooNew)
				return
			}
			done(nil)
		},
	})
	for _, size := range []int{1, maxStored} { // sizes that need one operation, and several staged parts
		for format, want := range map[int32]error{1: nil, 2: registry.ErrTooNew} {
			writes := []*registry.Entry{{Key: new("a"), Value: make([]byte, size)}, {Key: new("b"), Format: &format}}
			if err := r.store(t.Context(), writes); !errors.Is(err, want) {
				t.Errorf("format %d after %d bytes: got %v, want %v", format, size, err, want)
			}
		}
	}
}
