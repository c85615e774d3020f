package identity

import (
	"errors"
	"testing"
	"time"
)

func TestReleaseNeedsSignatureOfOwnCA(t *testing.T) {
	dir := t.TempDir()
	f, initErr := Init(dir, InitConfig{Name: "one"})
	id, loadErr := Load(dir)
	_, otherKey, err := newAuthority(InitConfig{Cluster: "other"}, time.Now())
	if err := errors.Join(initErr, loadErr, err); err != nil {
		t.Fatal(err)
	}
	verify := func(signed []byte, err error) error { return errors.Join(err, id.VerifyRelease(signed, new(any))) }
	ours := CA{CACertificate: f.CACertificate, CAKey: f.CAKey}
	if err := verify(ours.SignRelease("x")); err != nil {
		t.Error(err)
	}
	for what, err := range map[string]error{
		"another CA":      verify(CA{CAKey: otherKey}.SignRelease("x")),
		"another purpose": verify(ours.SignEpochProof(1, id.Peer)),
	} {
		if !errors.Is(err, ErrUnknownSigner) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
