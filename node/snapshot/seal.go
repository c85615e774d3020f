package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"filippo.io/age"
)

// Encrypt encrypts a snapshot.
func (k Key) Encrypt(body []byte) ([]byte, error) {
	if k.foreign {
		return nil, ErrUnsupportedKey
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, k.seals...)
	if err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	if _, err := w.Write(body); err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("seal: %w", err)
	}
	return out.Bytes(), nil
}

// Decrypt decrypts a snapshot. It returns an unencrypted snapshot unchanged.
func (k Key) Decrypt(raw []byte) ([]byte, error) {
	sealed, byPassphrase := IsEncrypted(raw)
	if byPassphrase && k.literal != "" {
		if id, err := age.NewScryptIdentity(k.literal); err == nil {
			k.opens = append(slices.Clip(k.opens), id)
		}
	}
	switch {
	case !sealed:
		return raw, nil
	case len(k.opens) == 0 && len(k.seals) > 0:
		return nil, ErrPublicKey
	case len(k.opens) == 0:
		return nil, ErrNoKey
	}
	r, err := age.Decrypt(bytes.NewReader(raw), k.opens...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, ErrWrongKey
	}
	var body []byte
	if err == nil {
		body, err = io.ReadAll(r)
	}
	if err != nil {
		return nil, fmt.Errorf("the snapshot is damaged: %w", err)
	}
	return body, nil
}
