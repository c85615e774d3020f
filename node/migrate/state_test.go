package migrate

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"testing"

	"muster/offers/registry"
	"muster/offers/registry/gate"
)

var discard = slog.New(slog.DiscardHandler)

// stateWith returns a state of the oldest format that has the entries.
func stateWith(t *testing.T, entries ...*registry.Entry) *registry.State {
	t.Helper()
	s := registry.NewState()
	if err := s.Apply(registry.UpdateEntriesOp(entries...)); err != nil {
		t.Fatal(err)
	}
	return s
}

// migrateState converts s, and checks that the committed operations have the same effect and need not be repeated.
func migrateState(t *testing.T, s *registry.State) {
	t.Helper()
	replica := s.Clone()
	if err := State(s, replica.Apply, discard); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(encodeState(t, s), encodeState(t, replica)) {
		t.Error("the replicated state differs from the leader's copy")
	}
	again := func(op *registry.Op) error { return errors.New("a second migration proposes " + op.String()) }
	if err := State(s, again, discard); err != nil {
		t.Error(err)
	}
}

func encodeState(t *testing.T, s *registry.State) []byte {
	t.Helper()
	encoded, err := s.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func TestMigratedStateNeedsThePreviousReleaseButCanBeRolledBack(t *testing.T) {
	s := stateWith(t, put("upgrade", "plan", []byte(`{"plan":{}}`)))
	migrateState(t, s)
	if got := registry.FormatOfKind(s.NewestAppliedKind()); got != gate.Previous {
		t.Errorf("got the format %d, want %d", got, gate.Previous)
	}
}

func TestNoStepRunsAfterTheUpgradeIsFinished(t *testing.T) {
	s := stateWith(t, put("upgrade", "plan", []byte("x")), put("kubernetes", "k", []byte(`{"name":"k"}`)))
	applyAll(t, s, registry.RaiseFormatOp(gate.Current))
	reject := func(op *registry.Op) error { return errors.New("the migration proposes " + op.String()) }
	if err := State(s, reject, discard); err != nil {
		t.Error(err)
	}
}

func TestUpgradePlanGetsOneKey(t *testing.T) {
	s := stateWith(t, put("upgrade", "plan", []byte("current")), put("upgrade", "hidden-plan", []byte("replaced")))
	migrateState(t, s)
	if got := s.Entries("upgrade"); len(got) != 1 || string(got["hidden-plan"]) != "current" {
		t.Errorf("got %q", got)
	}
}

func TestPreviousReleaseCannotFinishTheUpgradeToThisOne(t *testing.T) {
	const form = `{"plan":{"finished":%t,"tarballs":[{"operations":%d}]}}`
	for kind, finished := range map[int]bool{registry.PreviousKind(): true, registry.NewestKind(): false} {
		s := stateWith(t, put("upgrade", "plan", fmt.Appendf(nil, form, true, kind)))
		migrateState(t, s)
		if got, want := s.Entry("upgrade", "hidden-plan"), fmt.Sprintf(form, finished, kind); string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestFailedCommitStopsTheMigration(t *testing.T) {
	s, lost := stateWith(t, put("upgrade", "plan", []byte("x"))), errors.New("leadership lost")
	before := encodeState(t, s)
	if err := State(s, func(*registry.Op) error { return lost }, discard); !errors.Is(err, lost) {
		t.Errorf("got %v, want the commit's error", err)
	}
	if !bytes.Equal(before, encodeState(t, s)) {
		t.Error("the copy has a change that was not committed")
	}
}
