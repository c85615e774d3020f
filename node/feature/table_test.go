package feature_test

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/node/feature"
	"muster/node/feature/featuretest"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

func increment(tx *feature.Tx[int]) error {
	n, _, err := tx.Get("n")
	tx.Put("n", n+1)
	return err
}

func TestUpdateWaitsForOutcomeAfterClientLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := featuretest.NewLog()
		ctx, leave := context.WithCancel(t.Context())
		log.Before = func(*registry.Op) error { leave(); time.Sleep(time.Minute); return nil }
		table := feature.NewTable[int](featuretest.Leading(t, log), "counts")
		if err := errors.Join(table.Update(ctx, increment), table.Update(t.Context(), increment)); err != nil {
			t.Error(err)
		}
		if err := table.Update(ctx, increment); !errors.Is(err, context.Canceled) {
			t.Errorf("an update that was canceled before it began returned %v", err)
		}
		if n, _, err := table.Get("n"); n != 2 || err != nil {
			t.Errorf("got %d, %v after two updates", n, err)
		}
	})
}

func TestConcurrentUpdatesSeeEachOther(t *testing.T) {
	table := feature.NewTable[int](featuretest.Leading(t, featuretest.NewLog()), "counts")
	var updates sync.WaitGroup
	for range 2000 {
		updates.Go(func() {
			if err := table.Update(t.Context(), increment); err != nil {
				t.Error(err)
			}
		})
	}
	updates.Wait()
	if n, _, err := table.Get("n"); n != 2000 || err != nil {
		t.Errorf("got %d, %v after 2000 updates", n, err)
	}
}

func TestRecordUpdatesSeeAllOtherUpdates(t *testing.T) {
	table := feature.NewTable[int](featuretest.Leading(t, featuretest.NewLog()), "counts")
	var updates sync.WaitGroup
	for range 1000 {
		updates.Go(func() {
			err := table.UpdateRecord(t.Context(), "n", func(n *int) { *n++ })
			if err := errors.Join(err, table.Update(t.Context(), increment)); err != nil {
				t.Error(err)
			}
		})
	}
	updates.Wait()
	if n, _, err := table.Get("n"); n != 2000 || err != nil {
		t.Errorf("got %d, %v after 2000 updates", n, err)
	}
}

func TestRecordUpdateDoesNotWaitForOtherRecords(t *testing.T) {
	table := feature.NewTable[int](featuretest.Leading(t, featuretest.NewLog()), "counts")
	var inner error
	outer := table.UpdateRecord(t.Context(), "a", func(a *int) {
		*a, inner = 1, table.UpdateRecord(t.Context(), "b", func(b *int) { *b = 2 })
	})
	got, err := table.List()
	if err := errors.Join(err, inner, outer); err != nil || !maps.Equal(got, map[string]int{"a": 1, "b": 2}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestUpdateCannotSpanTerms(t *testing.T) {
	terms := featuretest.Terms(featuretest.NewLog())
	table := feature.NewTable[int](terms, "counts")
	if err := table.Update(t.Context(), func(*feature.Tx[int]) error { return nil }); err != feature.ErrNotLeading {
		t.Errorf("a follower's update returned %v", err)
	}
	first, end := terms.Begin(t.Context(), 1)
	err := table.Update(t.Context(), func(tx *feature.Tx[int]) error {
		end()
		_, end = terms.Begin(t.Context(), 3)
		return increment(tx)
	})
	defer end()
	bound := feature.NewTable[int](first, "counts").Update(t.Context(), increment)
	if _, found, _ := table.Get("n"); found || err != feature.ErrNotLeading || bound != feature.ErrNotLeading {
		t.Errorf("updates of the first term returned %v and %v; stored: %v", err, bound, found)
	}
}

func TestUpdateIsAtomicAndWritesOnlyDifferences(t *testing.T) {
	log := featuretest.NewLog()
	var ops []*registry.Op
	log.Before = func(op *registry.Op) error { ops = append(ops, op); return nil }
	table := feature.NewTable[any](featuretest.Leading(t, log), "things")
	for i, step := range []struct {
		fails bool
		edit  func(*feature.Tx[any]) error
	}{
		{false, func(tx *feature.Tx[any]) error { tx.Put("a", "1"); tx.Put("b", "2"); return nil }},
		{true, func(tx *feature.Tx[any]) error { tx.Delete("a"); return feature.ErrRefused }},
		{true, func(tx *feature.Tx[any]) error { tx.Delete("a"); tx.Put("c", func() {}); return nil }},
		{false, func(tx *feature.Tx[any]) error { tx.Put("a", "1"); tx.Delete("missing"); return nil }},
		{false, func(tx *feature.Tx[any]) error { tx.Delete("b"); return nil }},
	} {
		if err := table.Update(t.Context(), step.edit); (err != nil) != step.fails {
			t.Errorf("step %d returned %v", i, err)
		}
	}
	if all, err := table.List(); err != nil || !maps.Equal(all, map[string]any{"a": "1"}) {
		t.Errorf("List() = %v, %v", all, err)
	}
	if len(ops) != 2 || len(ops[1].UpdatedEntries()) != 1 {
		t.Errorf("proposed %v", ops)
	}
}

type leadFunc struct {
	feature.Feature
	lead func(*feature.Term)
}

func (f leadFunc) Lead(t *feature.Term) { f.lead(t) }

func TestEveryFeatureObservesEveryCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		measured, observed, stopped := 0, 0, false
		terms := feature.NewTerms(featuretest.NewLog(), func(time.Duration, error) { measured++ })
		writer := leadFunc{lead: func(term *feature.Term) {
			term.Go(func(ctx context.Context) {
				if err := feature.NewTable[int](term, "counts").Update(ctx, increment); err != nil {
					t.Error(err)
				}
				if term.Commit(ctx, registry.UpdateEntriesOp(&registry.Entry{})) == nil {
					t.Error("an entry without a key was committed")
				}
				<-ctx.Done()
				time.Sleep(time.Second)
				stopped = true
			})
		}}
		_, end := terms.Begin(t.Context(), 1, writer, leadFunc{lead: func(term *feature.Term) {
			synctest.Wait()
			term.OnCommit(func(*registry.Op) { observed++ })
		}})
		synctest.Wait()
		if end(); measured != 2 || observed != 1 || !stopped {
			t.Errorf("measured %d writes and observed %d, want 2 and 1; stopped: %v", measured, observed, stopped)
		}
	})
}

// The race detector checks the list of observers.
func TestPreparedFeatureWritesWhileAnotherRegistersAnObserver(t *testing.T) {
	written := make(chan error)
	op := &registry.Op{Op: &registry.Op_AdmitMember{AdmitMember: &registry.AdmitMember{PeerId: new("a")}}}
	_, end := featuretest.Terms(featuretest.NewLog()).Begin(t.Context(), 1,
		leadFunc{lead: func(term *feature.Term) { term.Propose(op, func(err error) { written <- err }) }},
		leadFunc{lead: func(term *feature.Term) { term.OnCommit(func(*registry.Op) {}) }})
	defer end()
	if err := <-written; err != nil {
		t.Error(err)
	}
}

func TestNewFieldIsStoredOnlyOnceTheUpgradeIsFinished(t *testing.T) {
	type record struct {
		Old string `json:"old"`
		New string `json:"new" since:"8"`
	}
	terms := featuretest.Leading(t, featuretest.NewLog())
	table := feature.NewTable[record](terms, "things")
	put := func(r record) error {
		return table.UpdateRecord(t.Context(), "a", func(stored *record) { *stored = r })
	}

	if err := put(record{Old: "x"}); err != nil {
		t.Fatal(err)
	}
	if err := put(record{New: "x"}); !errors.Is(err, gate.ErrUnfinished) {
		t.Errorf("before the upgrade is finished: got %v, want ErrUnfinished", err)
	}
	if err := terms.Current().Commit(t.Context(), registry.RaiseFormatOp(gate.Current)); err != nil {
		t.Fatal(err)
	}
	if err := put(record{New: "x"}); err != nil {
		t.Errorf("after the upgrade is finished: %v", err)
	}
}
