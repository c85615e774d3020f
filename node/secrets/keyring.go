package secrets

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// keyring is the stored form of the cluster key. Only the holder of a listed node's private key can obtain the key.
type keyring struct {
	Fingerprint string            `json:"fingerprint"`
	Wrapped     map[string][]byte `json:"wrapped"` // the cluster key, encrypted for each quorum member, by peer ID
}

var errNoKey = fmt.Errorf("the cluster's key %w yet: it is created with the first secret or config", ErrUnknown)

func decodeKeyring(stored []byte) (ring keyring, err error) {
	if stored == nil {
		return ring, errNoKey
	}
	return ring, json.Unmarshal(stored, &ring)
}

// keyIn returns the cluster key of a stored keyring, or ErrLocked.
func (s *Store) keyIn(stored []byte) (key, error) {
	if last := s.opened.Load(); last != nil && bytes.Equal(last.stored, stored) { // every launch needs the key
		return last.key, nil
	}
	k, err := s.openKeyring(stored)
	if err == nil {
		s.opened.Store(&openedKeyring{stored, k})
	}
	return k, err
}

// openedKeyring is a result of keyIn.
type openedKeyring struct {
	stored []byte
	key    key
}

func (s *Store) openKeyring(stored []byte) (key, error) {
	ring, err := decodeKeyring(stored)
	if err != nil {
		return key{}, err
	}
	if k := s.key.Load(); k != nil && k.fingerprint() == ring.Fingerprint {
		return *k, nil
	}
	k, err := unwrap(s.cfg.NodeKey, ring.Wrapped[s.cfg.Self])
	if err != nil {
		return key{}, ErrLocked
	}
	s.key.Store(&k)
	return k, nil
}

func (s *Store) clusterKey() (key, error) { return s.keyIn(s.entry(keyringKey)) }

// Locked reports whether the cluster has a key that this node lacks.
func (s *Store) Locked() bool {
	_, err := s.clusterKey()
	return errors.Is(err, ErrLocked)
}

// holders returns the nodes for which the cluster key must be wrapped, sorted.
func (s *Store) holders() []string {
	return slices.Compact(slices.Sorted(slices.Values(append(s.cfg.Members.inQuorum(), s.cfg.Self))))
}

// commitKeyring stores k for the current quorum, together with other entries.
func (s *Store) commitKeyring(ctx context.Context, tx *transaction, k key, entries map[string][]byte) (err error) {
	ring := keyring{Fingerprint: k.fingerprint(), Wrapped: map[string][]byte{}}
	for _, peer := range s.holders() {
		public, err := s.cfg.Members.publicKey(peer)
		if err == nil {
			ring.Wrapped[peer], err = k.wrap(public)
		}
		if err != nil {
			return fmt.Errorf("encrypt the cluster key for %s: %w", peer, err)
		}
	}
	if entries[keyringKey], err = json.Marshal(ring); err != nil {
		return err
	}
	return commit(ctx, tx, entries)
}

// ensureKey returns the cluster key, and creates it if the cluster has none.
func (s *Store) ensureKey(ctx context.Context, tx *transaction) (key, error) {
	k, err := s.clusterKey()
	if errors.Is(err, errNoKey) {
		k = newKey()
		err = s.commitKeyring(ctx, tx, k, map[string][]byte{})
	} else if err == nil {
		err = commit(ctx, tx, map[string][]byte{expendableKey: nil})
	}
	return k, err
}

const (
	keyRetry      = 2 * time.Second // delay before the keyring is updated again after a failure
	unwrapTimeout = 5 * time.Second // how long a member may take to unwrap the key
)

// followQuorum keeps the keyring in step with the quorum until ctx is canceled. The function changed returns a channel
// that is closed when the quorum may have changed.
func (s *Store) followQuorum(ctx context.Context, changed func() <-chan struct{}) {
	for reported := ""; ; {
		next := changed()
		var retry <-chan time.Time
		if err := s.updateKeyring(ctx); err == nil {
			reported = ""
		} else if retry = time.After(keyRetry); err.Error() != reported && ctx.Err() == nil {
			reported = err.Error()
			s.cfg.Log.Warn("failed to give the key for secrets to the quorum; will retry", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-next:
		case <-retry:
		}
	}
}

// updateKeyring wraps the cluster key for exactly the members of the quorum.
func (s *Store) updateKeyring(ctx context.Context) error {
	if s.Locked() {
		s.fetchKey(ctx)
	}
	return s.table.Update(ctx, func(tx *transaction) error {
		stored := s.entry(keyringKey)
		if stored == nil {
			return nil
		}
		k, err := s.keyIn(stored)
		if errors.Is(err, ErrLocked) && s.entry(expendableKey) != nil {
			return s.commitKeyring(ctx, tx, newKey(), map[string][]byte{})
		}
		if err != nil {
			return err
		}
		ring, err := decodeKeyring(stored)
		if err != nil || slices.Equal(slices.Sorted(maps.Keys(ring.Wrapped)), s.holders()) {
			return err
		}
		return s.commitKeyring(ctx, tx, k, map[string][]byte{})
	})
}

// fetchKey asks the members in the keyring for the cluster key. A leader lacks the key if it was elected just after it
// joined the quorum, or if it restored a snapshot.
func (s *Store) fetchKey(ctx context.Context) {
	ring, _ := decodeKeyring(s.entry(keyringKey)) // Locked has decoded it
	for peer, wrapped := range ring.Wrapped {
		ctx, cancel := context.WithTimeout(ctx, unwrapTimeout)
		raw, err := s.cfg.Members.unwrapAt(ctx, peer, wrapped)
		cancel()
		if k, invalid := keyOf(raw); err == nil && invalid == nil && k.fingerprint() == ring.Fingerprint {
			s.key.Store(&k)
			return
		}
		s.cfg.Log.Debug("member did not provide the key for secrets", "peer", peer, "err", err)
	}
}

// Unwrap decrypts a cluster key that was wrapped for this node. The caller must send the result only to the leader.
func (s *Store) Unwrap(wrapped []byte) ([]byte, error) {
	k, err := unwrap(s.cfg.NodeKey, wrapped)
	if err != nil {
		return nil, fmt.Errorf("%w: the key was not encrypted for this node", ErrInvalid)
	}
	return k[:], nil
}

// ExportKey returns the cluster key in text form. It creates the key if the cluster has none.
func (s *Store) ExportKey(ctx context.Context) (text string, err error) {
	err = s.table.Update(ctx, func(tx *transaction) error {
		k, err := s.ensureKey(ctx, tx)
		if err == nil {
			text = k.text()
			tx.Put(exportedKey, []byte(k.fingerprint()))
		}
		return err
	})
	return text, err
}

// ImportKey unlocks the store with a key from ExportKey.
func (s *Store) ImportKey(ctx context.Context, text string) error {
	k, err := parseKey(text)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return s.table.Update(ctx, func(tx *transaction) error {
		ring, err := decodeKeyring(s.entry(keyringKey))
		if err != nil {
			return err
		}
		if ring.Fingerprint != k.fingerprint() {
			return fmt.Errorf("%w: the key belongs to another cluster, or was exported before or after a rotation",
				ErrInvalid)
		}
		return s.commitKeyring(ctx, tx, k, map[string][]byte{exportedKey: []byte(k.fingerprint())})
	})
}

// RotateKey replaces the cluster key. If the old key is lost, it fails unless force is set. All stored versions then
// become unreadable.
func (s *Store) RotateKey(ctx context.Context, force bool) error {
	return s.table.Update(ctx, func(tx *transaction) error {
		old, err := s.clusterKey()
		if err != nil && (!force || !errors.Is(err, ErrLocked)) {
			return err
		}
		next, entries := newKey(), map[string][]byte{}
		for name, sealed := range s.entries() {
			if id, ok := strings.CutPrefix(name, versionKeys); ok {
				if raw, err := old.decrypt(id, sealed); err == nil { // otherwise the version's key was lost
					entries[name] = next.encrypt(id, raw)
				}
			}
		}
		return s.commitKeyring(ctx, tx, next, entries)
	})
}
