package feature

import (
	"context"
	"slices"

	"muster/offers/registry"
)

// Batch changes several tables atomically. It takes none of their locks, so its owner must exclude all other writers.
// A batch that is never committed is a read or a dry run.
type Batch struct {
	term  *Term
	parts []batchPart
}

type batchPart interface {
	isEncrypted() bool
	takeEntries(context.Context) ([]*registry.Entry, error)
}

// NewBatch returns an empty Batch that reads and writes in the current term.
func NewBatch(terms TermSource) *Batch { return &Batch{term: terms.Current()} }

// In returns the table's part of a batch.
func (t *Table[T]) In(b *Batch) *Tx[T] {
	for _, part := range b.parts {
		if tx, ok := part.(*Tx[T]); ok && tx.store == t.store {
			return tx
		}
	}
	tx := t.begin()
	tx.term, b.parts = b.term, append(b.parts, tx)
	return tx
}

// Commit stores all changes in one operation.
func (b *Batch) Commit(ctx context.Context) error {
	if slices.ContainsFunc(b.parts, batchPart.isEncrypted) {
		b.term.terms.encrypted.writing.RLock()
		defer b.term.terms.encrypted.writing.RUnlock()
	}
	var all []*registry.Entry
	for _, part := range b.parts {
		entries, err := part.takeEntries(ctx)
		if err != nil {
			return err
		}
		all = append(all, entries...)
	}
	if len(all) == 0 {
		return nil
	}
	return b.term.Commit(ctx, registry.UpdateEntriesOp(all...))
}
