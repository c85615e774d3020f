package checkpoint

import (
	"os"
	"syscall"
	"testing"
)

// brokenFile writes only one byte, and cannot take it back.
type brokenFile struct{ File }

func (f brokenFile) Write(b []byte) (int, error) {
	if n, err := f.File.Write(b[:1]); err != nil {
		return n, err
	}
	return 1, syscall.EIO
}

func (brokenFile) Truncate(int64) error { return syscall.EIO }

func TestPartialWriteIsRemovedWhenDiskRecovers(t *testing.T) {
	j, _, err := Open(Config{Dir: t.TempDir()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	healthy := j.file
	if j.file = (brokenFile{healthy}); j.commit([]byte("record")) == nil {
		t.Fatal("the write has succeeded")
	}
	j.file = healthy
	if err := j.commit([]byte("record")); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(j.path); err != nil || string(b) != magic+"record" {
		t.Errorf("the journal is %q, %v", b, err)
	}
}
