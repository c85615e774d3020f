package runner

import (
	"errors"
	"testing"

	"muster/offers/registry"
)

func TestNetworkEntriesNeedUpgradedVoters(t *testing.T) {
	const lastKindWithoutNetwork = 35
	r := New(Config[*counter, string]{
		Store: "s", Network: func(e *registry.Entry) bool { return e.GetKey() == "exposed" },
		Propose: func(op *registry.Op, done func(error)) {
			if op.Kind() > lastKindWithoutNetwork {
				done(registry.ErrTooNew)
				return
			}
			done(nil)
		},
	})
	for _, size := range []int{1, maxStored} { // sizes that need one operation, and several staged parts
		for key, want := range map[string]error{"plain": nil, "exposed": registry.ErrTooNew} {
			writes := []*registry.Entry{{Key: new("a"), Value: make([]byte, size)}, {Key: &key}}
			if err := r.store(t.Context(), writes); !errors.Is(err, want) {
				t.Errorf("%s after %d bytes: got %v, want %v", key, size, err, want)
			}
		}
	}
}
