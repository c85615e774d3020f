package feature

import (
	"bytes"
	"context"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"muster/offers/registry"
)

// Keys supplies the key of the encrypted tables.
type Keys interface {
	// RecordKey returns nil if there is no key, and an error if this node cannot obtain it.
	RecordKey() (cipher.AEAD, error)
	// EnsureRecordKey creates the key if necessary.
	EnsureRecordKey(context.Context, Importance) (cipher.AEAD, error)
}

// Importance says what the loss of a table's confidential values would mean.
type Importance int

const (
	// Essential values come from an admin. While the key is unavailable, an update that reads or adds one can only delete.
	Essential Importance = iota
	// Expendable values are diagnostic. While the key is unavailable, records are stored without them.
	Expendable
)

// An encrypted value is this prefix, the redacted record as JSON, a newline, and the ciphertext of the whole record.
const encryptedPrefix = "encrypted:"

// migrationBatch is the number of records that EncryptExisting commits together.
const migrationBatch = 16

// encryptedTables is the state that the encrypted tables of one node share.
type encryptedTables struct {
	keys    Keys         // nil if nothing is encrypted
	byStore sync.Map     // *encryption
	writing sync.RWMutex // shared by commits, so that EncryptExisting cannot overwrite a newer record
}

// encryption describes one encrypted table.
type encryption struct {
	store      string
	importance Importance
	redact     func(record []byte) ([]byte, error) // returns nil if the record has no confidential value
}

// SetKeys must be called before any table is used.
func (ts *Terms) SetKeys(keys Keys) { ts.encrypted.keys = keys }

// Encrypted makes a new table encrypt every record that redact changes. The function must remove all confidential values.
// Without the key, reads return the redacted record, which the owner must not mistake for the complete one.
func (t *Table[T]) Encrypted(importance Importance, redact func(*T)) *Table[T] {
	t.encryption = &encryption{t.store, importance, func(value []byte) ([]byte, error) {
		var record T
		if err := json.Unmarshal(value, &record); err != nil {
			return nil, err
		}
		whole, err := json.Marshal(record)
		if err != nil {
			return nil, err
		}
		redact(&record)
		redacted, err := json.Marshal(record)
		if bytes.Equal(redacted, whole) {
			return nil, nil
		}
		return redacted, err
	}}
	t.terms.Current().terms.encrypted.byStore.Store(t.store, t.encryption)
	return t
}

// encrypt binds the ciphertext to its store and key, so that it cannot replace another record.
func (e *encryption) encrypt(aead cipher.AEAD, key string, redacted, whole []byte) []byte {
	return aead.Seal(fmt.Appendf(nil, "%s%s\n", encryptedPrefix, redacted), nil, whole, []byte(e.store+"/"+key))
}

// recordCipher converts between the stored and the plain values of one transaction.
type recordCipher struct {
	*encryption
	keys   Keys
	aead   cipher.AEAD
	locked error // never reset, because a redacted record that was read must not replace the complete one
}

func (c *recordCipher) loadKey() {
	if c.keys != nil && c.aead == nil && c.locked == nil {
		c.aead, c.locked = c.keys.RecordKey()
	}
}

func (c *recordCipher) plain(key string, stored []byte) []byte {
	if c == nil || !bytes.HasPrefix(stored, []byte(encryptedPrefix)) {
		return stored
	}
	redacted, ciphertext, _ := bytes.Cut(stored[len(encryptedPrefix):], []byte{'\n'})
	if c.loadKey(); c.aead != nil {
		if whole, err := c.aead.Open(nil, nil, ciphertext, []byte(c.store+"/"+key)); err == nil {
			return whole
		}
	}
	return redacted // the key is locked or lost
}

// Locked returns an error if tx has read a redacted record because this node cannot obtain the key.
func (tx *Tx[T]) Locked() error {
	if !tx.isEncrypted() {
		return nil
	}
	return tx.cipher.locked
}

// NewSalt returns a random text to encrypt with a confidential value, so that a stored hash of both confirms no guess.
// It returns "" if the table is not encrypted.
func (tx *Tx[T]) NewSalt(ctx context.Context) (string, error) {
	if !tx.isEncrypted() || tx.cipher.keys == nil {
		return "", nil
	}
	if _, err := tx.cipher.keys.EnsureRecordKey(ctx, tx.cipher.importance); err != nil {
		return "", err
	}
	return rand.Text(), nil
}

func (c *recordCipher) stored(ctx context.Context, key string, whole []byte) ([]byte, error) {
	if c == nil || c.keys == nil || whole == nil {
		return whole, nil
	}
	if c.locked != nil && c.importance == Essential {
		return nil, c.locked
	}
	redacted, err := c.redact(whole)
	if redacted == nil {
		return whole, err
	}
	switch aead, err := c.keys.EnsureRecordKey(ctx, c.importance); {
	case err != nil && c.importance == Expendable:
		return redacted, nil
	case err != nil:
		return nil, err
	default:
		return c.encrypt(aead, key, redacted, whole), nil
	}
}

type unencryptedRecord struct {
	key             string
	redacted, whole []byte
}

// findUnencrypted skips the records that it cannot decode. Their owner reports them.
func (e *encryption) findUnencrypted(t *Term) (found []unencryptedRecord) {
	var values map[string][]byte
	t.Read(func(s *registry.State) { values = s.Entries(e.store) })
	for key, value := range values {
		if bytes.HasPrefix(value, []byte(encryptedPrefix)) {
			continue
		}
		if redacted, err := e.redact(value); err == nil && redacted != nil {
			found = append(found, unencryptedRecord{key, redacted, value})
		}
	}
	return found
}

// HasUnencrypted reports whether an Essential value is stored in plain text.
func (t *Term) HasUnencrypted() bool {
	for _, table := range t.terms.encrypted.byStore.Range {
		if e := table.(*encryption); e.importance == Essential && e.findUnencrypted(t) != nil {
			return true
		}
	}
	return false
}

// EncryptExisting encrypts the records that were stored in plain text. It does not change what their tables read, and
// can be repeated after an interruption. The key is committed first, and without it the records stay as they are.
func (t *Term) EncryptExisting(ctx context.Context) error {
	t.terms.encrypted.writing.Lock()
	defer t.terms.encrypted.writing.Unlock()
	for _, table := range t.terms.encrypted.byStore.Range {
		e := table.(*encryption)
		for batch := range slices.Chunk(e.findUnencrypted(t), migrationBatch) {
			aead, err := t.terms.encrypted.keys.EnsureRecordKey(ctx, e.importance)
			if err != nil {
				return err
			}
			var entries []*registry.Entry
			for _, r := range batch {
				value := e.encrypt(aead, r.key, r.redacted, r.whole)
				entries = append(entries, &registry.Entry{Store: &e.store, Key: &r.key, Value: value})
			}
			if err := t.Commit(ctx, registry.UpdateEntriesOp(entries...)); err != nil {
				return err
			}
		}
	}
	return nil
}
