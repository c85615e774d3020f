package release

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"aead.dev/minisign"
)

const (
	// SignatureSuffix turns the name of a tarball into that of its minisign signature.
	SignatureSuffix = ".minisig"
	// MaxSignature is the maximum size of a signature with its comments, in bytes.
	MaxSignature = 1024
)

// ErrUnsigned is the reason why a node with release keys rejects a tarball without a signature.
var ErrUnsigned = errors.New("its setting release_keys requires a signature: put FILE" + SignatureSuffix + " next to the tarball")

// ErrUnverified means that a node with release keys has rejected a tarball. Resuming would send the same signature.
var ErrUnverified = errors.New("failed to verify the release")

// IsUnverified reports whether the stored reason of a node's failure is ErrUnverified.
func IsUnverified(reason string) bool { return strings.HasPrefix(reason, ErrUnverified.Error()) }

func (t Tarball) validateSignature() (err error) {
	if t.Signature != "" {
		_, err = t.parseSignature()
	}
	return err
}

func (t Tarball) parseSignature() (s minisign.Signature, err error) {
	switch {
	case t.Signature == "":
		return s, ErrUnsigned
	case len(t.Signature) > MaxSignature:
		return s, fmt.Errorf("the signature for %s is larger than %d bytes", t.Architecture, MaxSignature)
	}
	if err := s.UnmarshalText([]byte(t.Signature)); err != nil {
		return s, fmt.Errorf("the signature for %s: %w", t.Architecture, err)
	}
	if s.Algorithm != minisign.HashEdDSA { // verifying the other format needs the whole file in memory
		return s, fmt.Errorf("the signature for %s has minisign's legacy format: sign with `minisign -S -H`", t.Architecture)
	}
	return s, nil
}

// Verify checks that one of the keys has signed content, and that content has the manifest of t. It rewinds content.
func (t Tarball) Verify(content io.ReadSeeker, keys []minisign.PublicKey) error {
	signature, err := t.parseSignature()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(keys, func(key minisign.PublicKey) bool { return key.ID() == signature.KeyID })
	if i < 0 {
		return fmt.Errorf("the release was signed with the key %X, which is not in release_keys", signature.KeyID)
	}
	hashed := minisign.NewReader(content)
	if _, err := io.Copy(io.Discard, hashed); err != nil {
		return fmt.Errorf("read the tarball: %w", err)
	}
	if !hashed.Verify(keys[i], []byte(t.Signature)) {
		return errors.New("the signature does not match the tarball")
	}
	if _, err := content.Seek(0, io.SeekStart); err != nil {
		return err
	}
	signed, err := Inspect(content)
	if err != nil {
		return err
	}
	if signed != t.Manifest {
		return fmt.Errorf("the signed release is %+v, but the upgrade describes it as %+v", signed, t.Manifest)
	}
	_, err = content.Seek(0, io.SeekStart)
	return err
}
