package mirror

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/isolatetest"
)

func TestIndexSuppliesTheAttributesOfUnchangedFilesOnly(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	file := filepath.Join(from, "file")
	check(t, os.WriteFile(file, []byte("data"), 0o600))
	setAttribute := func(value string) {
		err := unix.Setxattr(file, "user.note", []byte(value), 0)
		isolatetest.SkipUnless(t, !errors.Is(err, unix.ENOTSUP), "a file system with extended attributes")
		check(t, err)
	}
	changeTime := func() unix.Timespec {
		var st unix.Stat_t
		check(t, unix.Stat(file, &st))
		return st.Ctim
	}
	setAttribute("first")
	s := newStandby(t, from, to)
	s.source.stableAge = -time.Hour
	s.pass()
	if journal := s.pass(); len(journal) > 0 {
		t.Errorf("an unchanged file has caused a journal of %d bytes", len(journal))
	}
	s.expectEqual(from, to)

	for before := changeTime(); changeTime() == before; { // the kernel's clock may be coarse
		setAttribute("other")
	}
	s.pass()
	s.expectEqual(from, to)
}
