package feature

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"testing"
	"time"

	"muster/offers/registry"
)

// fixedKey implements Keys.
type fixedKey struct{}

func (fixedKey) RecordKey() (cipher.AEAD, error) {
	block, err := aes.NewCipher(make([]byte, 32))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (k fixedKey) EnsureRecordKey(context.Context, Importance) (cipher.AEAD, error) {
	return k.RecordKey()
}

// observedLog is a Log for one goroutine. It calls observe before each read and write.
type observedLog struct {
	state   *registry.State
	observe func()
}

func (l *observedLog) Read(f func(*registry.State)) {
	l.observe()
	f(l.state)
}

func (l *observedLog) Propose(op *registry.Op, done func(error)) {
	l.observe()
	go done(l.state.Apply(op))
}

// Otherwise the encrypted copy of an old password could replace a new one.
func TestEncryptExistingExcludesCommitsFromItsReadToItsWrite(t *testing.T) {
	log := &observedLog{state: registry.NewState()}
	plain := &registry.Entry{Store: new("passwords"), Key: new("ann"), Value: []byte(`"old"`)}
	if err := log.state.Apply(registry.UpdateEntriesOp(plain)); err != nil {
		t.Fatal(err)
	}
	terms := NewTerms(log, func(time.Duration, error) {})
	terms.SetKeys(fixedKey{})
	NewTable[string](terms, "passwords").Encrypted(Essential, func(password *string) { *password = "" })
	term, end := terms.Begin(t.Context(), 1)
	defer end()

	log.observe = func() {
		if terms.encrypted.writing.TryRLock() {
			terms.encrypted.writing.RUnlock()
			t.Error("a table could commit while its records are being encrypted")
		}
	}
	if err := term.EncryptExisting(t.Context()); err != nil {
		t.Fatal(err)
	}
	log.observe = func() {}
	if term.HasUnencrypted() {
		t.Error("the password is still in plain text")
	}
}
