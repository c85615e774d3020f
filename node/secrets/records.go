package secrets

import (
	"context"
	"crypto/cipher"
	"errors"
	"net/http"
	"slices"
	"time"

	"muster/isolate/backoff"
	"muster/node/leader"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

const (
	// recordsID is the version ID under which the key of the encrypted tables is stored, so that rotations include it.
	recordsID = "records"
	// expendableKey is an entry that exists while the cluster key has never been exported, and has encrypted only
	// leader.Expendable values. A leader that lacks such a key replaces it, so a restore needs no key file.
	expendableKey = "expendable"
)

// RecordKey implements leader.Keys. It works on every voter and standby, also without a leader.
func (s *Store) RecordKey() (cipher.AEAD, error) {
	switch k, err := s.versionKey(recordsID); {
	case errors.Is(err, ErrUnknown), errors.Is(err, errLostKey):
		return nil, nil
	case err != nil:
		return nil, err
	default:
		return k.aead(), nil
	}
}

// encryptsRecords reports whether encryption leaves the cluster's options to downgrade as they are: it has never run a
// release without encrypted tables, or it can no longer return to one.
func (s *Store) encryptsRecords() (yes bool) {
	s.cfg.Terms.Read(func(state *registry.State) { yes = registry.FormatOfKind(state.NewestAppliedKind()) >= gate.V5 })
	return yes || s.cfg.EncryptByDefault
}

// EnsureRecordKey implements leader.Keys.
func (s *Store) EnsureRecordKey(ctx context.Context, importance leader.Importance) (cipher.AEAD, error) {
	if !s.encryptsRecords() {
		return nil, nil
	}
	aead, err := s.RecordKey()
	if err != nil || aead != nil && (importance == leader.Expendable || s.entry(expendableKey) == nil) {
		return aead, err
	}
	err = s.table.Update(ctx, func(tx *transaction) error {
		tx.RequireFormat(gate.V5)
		entries := map[string][]byte{}
		cluster, err := s.clusterKey()
		if errors.Is(err, errNoKey) {
			cluster, entries[expendableKey] = newKey(), []byte("true")
		} else if err != nil {
			return err
		}
		if importance == leader.Essential {
			entries[expendableKey] = nil
		}
		if aead, err = s.RecordKey(); err != nil {
			return err
		} else if aead == nil {
			k := newKey()
			aead, entries[versionKeys+recordsID] = k.aead(), cluster.encrypt(recordsID, k[:])
		}
		return s.commitKeyring(ctx, tx, cluster, entries)
	})
	switch {
	case errors.Is(err, registry.ErrTooNew): // a voter of an earlier release has joined, and must be able to lead
		return nil, nil
	case err != nil:
		return nil, err
	}
	return aead, nil
}

// migrateRecords encrypts the existing records as soon as the cluster encrypts new ones.
func (s *Store) migrateRecords(t *leader.Term) {
	enabled, firstKind := make(chan struct{}, 1), registry.UpdateEntriesOp(gate.V5).Kind()
	t.OnCommit(func(op *registry.Op) {
		if op.Kind() >= firstKind {
			backoff.Wake(enabled)
		}
	})
	migrate := func(ctx context.Context) {
		for retries := (backoff.Backoff{Min: keyRetry, Max: time.Minute}); ctx.Err() == nil; {
			err := t.EncryptExisting(ctx)
			if err == nil {
				return
			}
			s.cfg.Log.Warn("failed to encrypt stored records; will retry", "err", err)
			backoff.Sleep(ctx, retries.Next())
		}
	}
	t.Go(func(ctx context.Context) {
		migrate(ctx)
		select {
		case <-ctx.Done():
		case <-enabled:
			migrate(ctx)
		}
	})
}

func (s *Store) serveEncrypt(r *http.Request) (any, error) {
	term := s.cfg.Terms.Current()
	if err := term.Commit(r.Context(), registry.UpdateEntriesOp(gate.V5)); err != nil {
		return nil, err
	}
	return struct{}{}, term.EncryptExisting(r.Context())
}

// ChangesKeyring reports whether an operation may have unlocked the encrypted tables.
func ChangesKeyring(op *registry.Op) bool {
	return slices.ContainsFunc(op.UpdatedEntries(), func(e *registry.Entry) bool {
		return e.GetStore() == StoreName && e.GetKey() == keyringKey
	})
}
