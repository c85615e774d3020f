package feature

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"muster/offers/registry"
	"muster/offers/registry/gate"
)

// TermSource supplies the term in which a Table writes: *Terms for any term, or one *Term for an owner that keeps
// state in memory during that term.
type TermSource interface{ Current() *Term }

// Table is a named store of records in the replicated state. Records are stored as JSON, except that a Table[[]byte]
// stores its values as they are. Only one Table may write to a store.
type Table[T any] struct {
	terms      TermSource
	store      string
	encryption *encryption // nil unless the table is Encrypted
	// The locks are held from the start of an update until its outcome is known.
	mu   sync.RWMutex // shared by calls of UpdateRecord
	busy sync.Map     // for each key in an UpdateRecord, a channel that is closed when that call returns
}

// NewTable returns the table of a store.
func NewTable[T any](terms TermSource, store string) *Table[T] {
	return &Table[T]{terms: terms, store: store}
}

// Get returns one committed record. It never waits for an update.
func (t *Table[T]) Get(key string) (record T, found bool, err error) { return t.begin().Get(key) }

// List returns all committed records by key. It never waits for an update.
func (t *Table[T]) List() (map[string]T, error) { return t.begin().List() }

// Update calls edit and commits its changes atomically, unless it returns an error. Updates run one at a time, and each
// reads and writes within one term, so edit always sees the result of every earlier update.
func (t *Table[T]) Update(ctx context.Context, edit func(*Tx[T]) error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.update(ctx, edit)
}

// UpdateRecord is like Update for one record, which is the zero value if it does not exist. Updates of different
// records run concurrently, so that thousands of nodes do not wait for one Raft round trip each.
func (t *Table[T]) UpdateRecord(ctx context.Context, key string, edit func(*T)) error {
	defer t.lockRecord(key)()
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.update(ctx, func(tx *Tx[T]) error {
		record, _, err := tx.Get(key)
		if err == nil {
			edit(&record)
			tx.Put(key, record)
		}
		return err
	})
}

func (t *Table[T]) lockRecord(key string) (unlock func()) {
	for done := make(chan struct{}); ; {
		other, busy := t.busy.LoadOrStore(key, done)
		if !busy {
			return func() {
				t.busy.Delete(key)
				close(done)
			}
		}
		<-other.(chan struct{})
	}
}

func (t *Table[T]) update(ctx context.Context, edit func(*Tx[T]) error) error {
	tx := t.begin()
	if tx.term.Ended() {
		return ErrNotLeading
	}
	if err := edit(tx); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

func (t *Table[T]) begin() *Tx[T] {
	tx := &Tx[T]{term: t.terms.Current(), store: t.store, changes: map[string][]byte{}}
	if t.encryption != nil {
		tx.cipher = &recordCipher{encryption: t.encryption, keys: tx.term.terms.encrypted.keys}
	}
	return tx
}

// Tx is one update of a Table. Its reads see its own changes.
type Tx[T any] struct {
	term    *Term
	store   string
	cipher  *recordCipher     // nil unless the table is Encrypted
	changes map[string][]byte // a nil value deletes its key
	records []T               // those that were put since the last commit
	err     error             // a failure of Put, which fails the update
}

// Get returns one record.
func (tx *Tx[T]) Get(key string) (record T, found bool, err error) {
	value, changed := tx.changes[key]
	if !changed {
		value = tx.committed(key)
	}
	if value != nil {
		record, err = tx.decode(key, value)
	}
	return record, value != nil, err
}

// List returns all records by key.
func (tx *Tx[T]) List() (records map[string]T, err error) {
	records = map[string]T{}
	for key, value := range tx.Encoded() {
		if records[key], err = tx.decode(key, value); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// Encoded returns all records by key, in their stored form but decrypted.
func (tx *Tx[T]) Encoded() (values map[string][]byte) {
	tx.term.Read(func(s *registry.State) { values = s.Entries(tx.store) })
	if tx.isEncrypted() {
		for key, value := range values {
			values[key] = tx.cipher.plain(key, value)
		}
	}
	maps.Copy(values, tx.changes)
	maps.DeleteFunc(values, func(_ string, value []byte) bool { return value == nil })
	return values
}

// Put adds or replaces a record. One that the previous release would misread fails the update; see package gate.
func (tx *Tx[T]) Put(key string, record T) {
	tx.records = append(tx.records, record)
	if raw, ok := any(record).([]byte); ok {
		tx.changes[key] = append([]byte{}, raw...)
	} else if value, err := json.Marshal(record); err != nil {
		tx.err = fmt.Errorf("encode %s record %q: %w", tx.store, key, err)
	} else {
		tx.changes[key] = value
	}
}

// Delete removes a record, if it exists.
func (tx *Tx[T]) Delete(key string) { tx.changes[key] = nil }

// Commit stores the changes made so far. Update calls it, so an edit needs it only to act on the outcome before the
// next update begins. Records that are already stored in the same form are not written again.
func (tx *Tx[T]) Commit(ctx context.Context) error {
	return (&Batch{tx.term, []batchPart{tx}}).Commit(ctx)
}

func (tx *Tx[T]) isEncrypted() bool { return tx.cipher != nil }

func (tx *Tx[T]) takeEntries(ctx context.Context) (entries []*registry.Entry, _ error) {
	if len(tx.records) > 0 && !tx.term.UpgradeFinished() {
		if err := gate.Check(tx.records); err != nil {
			return nil, err
		}
	}
	tx.records = nil

	for _, key := range slices.Sorted(maps.Keys(tx.changes)) {
		if old, value := tx.committed(key), tx.changes[key]; (old == nil) != (value == nil) || !bytes.Equal(old, value) {
			value, err := tx.cipher.stored(ctx, key, value)
			if err != nil {
				return nil, err
			}
			entries = append(entries, &registry.Entry{Store: new(tx.store), Key: &key, Value: value})
		}
	}
	clear(tx.changes)
	return entries, tx.err
}

func (tx *Tx[T]) committed(key string) (value []byte) {
	tx.term.Read(func(s *registry.State) { value = s.Entry(tx.store, key) })
	return tx.cipher.plain(key, value)
}

func (tx *Tx[T]) decode(key string, value []byte) (record T, err error) {
	if raw, ok := any(&record).(*[]byte); ok {
		*raw = value
	} else if err := json.Unmarshal(value, &record); err != nil {
		return record, fmt.Errorf("decode %s record %q: %w", tx.store, key, err)
	}
	return record, nil
}
