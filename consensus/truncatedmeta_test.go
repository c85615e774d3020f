package consensus

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
)

func TestTruncatedMetadataIsDamage(t *testing.T) {
	dir := t.TempDir()
	s, err := openStore(dir, hclog.NewNullLogger())
	if err == nil {
		err = errors.Join(s.close(), os.Truncate(filepath.Join(dir, "log", "wal-meta.db"), int64(2*os.Getpagesize())))
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := openStore(dir, hclog.NewNullLogger()); !errors.Is(err, ErrDamaged) {
		t.Errorf("openStore() = %v, want ErrDamaged", err)
	}
}
