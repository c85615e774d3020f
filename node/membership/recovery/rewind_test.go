package recovery

import (
	"slices"
	"testing"

	"muster/node/config"
	"muster/node/frameworks/placement/placementtest"
	"muster/node/frameworks/recovery"
	"muster/node/frameworks/services"
	"muster/node/rewind"
	"muster/offers/registry"
)

func TestRecoveryExceedsTheEpochThatANodeHasProven(t *testing.T) {
	const proven = 5_000_000
	state := released(t)
	finding := []byte(`{"finding": {"node": "shop", "epoch": 5000000}}`)
	err := state.Apply(registry.UpdateEntriesOp(&registry.Entry{Store: new("leaderships"), Key: new("history"), Value: finding}))
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Config{Dir: t.TempDir(), Name: "new"}.WithDefaults()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Restore(t.Context(), cfg, state); err != nil {
		t.Fatal(err)
	}
	stored, err := ReadStoredState(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if _, pending, err := rewind.FindingIn(stored.state); stored.Epoch <= proven || pending || err != nil {
		t.Errorf("got epoch %d, a pending finding: %v, %v; want an epoch above %d", stored.Epoch, pending, err, proven)
	}
	s, err := services.New([32]byte{}, stored.state.Entries(services.Store), placementtest.EmptyPolicy())
	if err != nil {
		t.Fatal(err)
	}
	if all := s.Differences(nil); !slices.ContainsFunc(all, func(d recovery.Difference) bool { return d.Kind == recovery.Rewind }) {
		t.Errorf("the differences %+v lack the notice", all)
	}
}
