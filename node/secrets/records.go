package secrets

import (
	"context"
	"crypto/cipher"
	"errors"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/offers/registry"
)

const (
	// recordsID is the version ID under which the key of the encrypted tables is stored, so that rotations include it.
	recordsID = "records"
	// expendableKey is an entry that exists while the cluster key has never been exported, and has encrypted only
	// feature.Expendable values. A leader that lacks such a key replaces it, so a restore needs no key file.
	expendableKey = "expendable"
	// exportedKey is an entry with the fingerprint of the cluster key that was last exported or imported.
	exportedKey = "exported"
)

// RecordKey implements feature.Keys. It works on every voter and standby, also without a leader.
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

// KeyNeedsExport reports whether a restore would need a key that has never been exported.
func (s *Store) KeyNeedsExport() (needed bool) {
	if k, err := s.clusterKey(); err == nil && string(s.entry(exportedKey)) != k.fingerprint() {
		s.cfg.Terms.Read(func(state *registry.State) { needed = InUse(state) })
	}
	return needed
}

// EnsureRecordKey implements feature.Keys.
func (s *Store) EnsureRecordKey(ctx context.Context, importance feature.Importance) (cipher.AEAD, error) {
	aead, err := s.RecordKey()
	if err != nil || aead != nil && (importance == feature.Expendable || s.entry(expendableKey) == nil) {
		return aead, err
	}
	err = s.table.Update(ctx, func(tx *transaction) error {
		entries := map[string][]byte{}
		cluster, err := s.clusterKey()
		if errors.Is(err, errNoKey) {
			cluster, entries[expendableKey] = newKey(), []byte("true")
		} else if err != nil {
			return err
		}
		if importance == feature.Essential {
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
	if err != nil {
		return nil, err
	}
	return aead, nil
}

// encryptPlainRecords encrypts the records that a leader of 0.7.0 or before has left in plain text. Package migrate
// cannot do so, because it lacks the key.
func (s *Store) encryptPlainRecords(t *feature.Term) {
	t.Go(func(ctx context.Context) {
		for retries := (backoff.Backoff{Min: keyRetry, Max: time.Minute}); ctx.Err() == nil; {
			err := t.EncryptExisting(ctx)
			if err == nil {
				return
			}
			s.cfg.Log.Warn("failed to encrypt stored records; will retry", "err", err)
			backoff.Sleep(ctx, retries.Next())
		}
	})
}

// ChangesKeyring reports whether an operation may have unlocked the encrypted tables.
func ChangesKeyring(op *registry.Op) bool {
	return slices.ContainsFunc(op.UpdatedEntries(), func(e *registry.Entry) bool {
		return e.GetStore() == StoreName && e.GetKey() == keyringKey
	})
}
