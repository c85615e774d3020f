package tunnel

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPublicKeyIsCreatedOnceAndKeptPrivate(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "network")
	first, err := PublicKey(dir)
	if err != nil || len(first) != 32 {
		t.Fatalf("got key %x, %v", first, err)
	}
	if again, err := PublicKey(dir); err != nil || !bytes.Equal(first, again) {
		t.Errorf("second call returned %x, %v; want %x", again, err, first)
	}
	if info, err := os.Stat(filepath.Join(dir, keyFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("key file: %v, %v", info, err)
	}
}

func TestDamagedKeyIsReplaced(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, keyFile), []byte("short"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := PrivateKey(dir); err == nil || !strings.Contains(err.Error(), dir) {
		t.Errorf("got %v, want an error that names the file", err)
	}
	if key, err := PublicKey(dir); err != nil || len(key) != 32 {
		t.Errorf("got key %x, %v", key, err)
	}
}
