package volume

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"muster/isolate/volume/lineage"
)

func TestGroupVolumeThatLostItsDataIsRejected(t *testing.T) {
	for want, damage := range map[string]func(Volume) error{
		"is missing": func(v Volume) error { return os.RemoveAll(v.Disk) },
		"another directory": func(v Volume) error {
			return lineage.Write(v.Dir, lineage.Record{Lineage: lineage.New("").Lineage, Generation: 3})
		},
		"generation 1": func(v Volume) error { return lineage.Write(v.Dir, v.History) },
	} {
		m := newMachine(t)
		s := m.boot()
		at, v := groupVolume(t, s, "compose/files")
		const mount = "_shop/compose/files/sub"
		must(t, s.ReplaceGroupVolume(at, 1, t.TempDir(), v.History.Lineage))
		must(t, errors.Join(s.UseGroupVolume(mount, true), damage(v)))
		wantError(t, m.boot().UseGroupVolume(mount, false), want)
		_, err := s.Accept(v.Dir)
		must(t, errors.Join(err, m.boot().UseGroupVolume(mount, true)))
	}
}

func TestReplacementNodeDoesNotCreateUsedGroupVolume(t *testing.T) {
	s := newMachine(t).boot()
	wantError(t, s.UseGroupVolume("_shop/files", true), "is missing")
	must(t, s.UseGroupVolume("_shop/new", false))
}

func TestConfirmedCopyIsRequiredOnANodeWithoutRecords(t *testing.T) {
	const mount, id = "_shop/files/sub", "_shop/files#00000000-0000-4000-8000-000000000001"
	s := newMachine(t).boot()
	wantError(t, s.RequireGroupCopy(mount), "is missing")

	// No task has written to the copy, so it is a placeholder.
	_, err := s.AdoptGroupVolume(id, false)
	must(t, errors.Join(err, s.RequireGroupCopy(mount)))
	clear(s.records.Groups)
	must(t, s.RequireGroupCopy(mount))

	dir := filepath.Join(s.GroupDir("/shop"), "files")
	must(t, errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)))
	wantError(t, s.RequireGroupCopy(mount), "is missing")
	_, err = s.Accept(dir)
	must(t, errors.Join(err, s.RequireGroupCopy(mount)))
}

func TestGroupVolumeCanBeChangedOnPurpose(t *testing.T) {
	s := newMachine(t).boot()
	at, v := groupVolume(t, s, "files")
	use := func(err error) {
		t.Helper()
		must(t, errors.Join(err, s.UseGroupVolume("_shop/files", true)))
	}
	use(nil)
	e, err := s.Delete(at, v.History)
	use(err)
	use(s.UndeleteDirectory(e))
	use(s.ReplaceGroupVolume(at, 1, t.TempDir(), lineage.New("").Lineage))
	use(errors.Join(s.UseGroupVolume("_shop", false), os.RemoveAll(v.Dir)))
	must(t, os.RemoveAll(v.Disk))
	wantError(t, s.UseGroupVolume("_shop/files", true), "is missing")
}

func TestOutdatedRestoreDoesNotReplaceAGroupVolume(t *testing.T) {
	s := newMachine(t).boot()
	at, v := groupVolume(t, s, "files")
	must(t, s.ReplaceGroupVolume(at, 1, t.TempDir(), v.History.Lineage))
	wantError(t, s.ReplaceGroupVolume(at, 1, t.TempDir(), v.History.Lineage), "older than the volume")
}

func TestPlaceholderDoesNotReplaceUsedGroupVolume(t *testing.T) {
	const mount = "_shop/files"
	for name, resolve := range map[string]func(*Store) error{
		"first use": func(s *Store) error { return s.UseGroupVolume(mount, false) },
		"accept": func(s *Store) error {
			_, err := s.Accept(s.GroupDir("/shop") + "/files")
			return err
		},
		"restore": func(s *Store) error {
			v, err := s.lookupGroupVolume(groupLocation(mount))
			must(t, err)
			return s.ReplaceGroupVolume(groupLocation(mount), v.History.Generation, t.TempDir(), lineage.New("").Lineage)
		},
	} {
		m := newMachine(t)
		must(t, m.boot().VisitGroupVolume("_shop"))
		wantError(t, m.boot().UseGroupVolume(mount, true), "is missing")
		must(t, errors.Join(m.boot().VisitGroupVolume(mount), m.boot().VisitGroupVolume(mount)))
		wantError(t, m.boot().UseGroupVolume(mount, true), "created this copy empty")
		must(t, errors.Join(resolve(m.boot()), m.boot().VisitGroupVolume(mount)))
		if err := m.boot().UseGroupVolume(mount, true); err != nil {
			t.Errorf("after %s: %v", name, err)
		}
	}
}

func TestConcurrentReaderDoesNotMarkAWritersVolumeAsPlaceholder(t *testing.T) {
	s := newMachine(t).boot()
	for n := range 50 {
		mount := fmt.Sprint("_shop/files", n)
		visited := make(chan error)
		go func() { visited <- s.VisitGroupVolume(mount) }()
		must(t, errors.Join(s.UseGroupVolume(mount, false), <-visited))
		must(t, s.UseGroupVolume(mount, true))
	}
}

func TestPlaceholderOfRelease070AppliesOnlyWithoutFiles(t *testing.T) {
	const mount = "_shop/files"
	m := newMachine(t)
	s := m.boot()
	must(t, s.VisitGroupVolume(mount))
	dir := filepath.Join(s.GroupDir("/shop"), "files", "sub")
	must(t, os.Mkdir(dir, 0o755))
	must(t, os.WriteFile(filepath.Join(dir, "report"), nil, 0o644)) // as a job does
	wantError(t, m.boot().UseGroupVolume(mount, true), "created this copy empty")

	clear(s.records.Certain)
	s.dirty = true
	must(t, errors.Join(s.save(), os.Remove(filepath.Join(dir, "report"))))
	wantError(t, m.boot().UseGroupVolume(mount, true), "created this copy empty")

	must(t, os.WriteFile(filepath.Join(dir, "data"), nil, 0o644))
	must(t, m.boot().UseGroupVolume(mount, true))
}

func TestDirectoriesOfAReaderAreAnEmptyPlaceholder(t *testing.T) {
	s := newMachine(t).boot()
	at, dir := groupLocation("_shop/files"), filepath.Join(s.GroupDir("/shop"), "files", "sub")
	must(t, errors.Join(s.VisitGroupVolume("_shop/files/sub"), os.MkdirAll(dir, 0o755)))
	if !s.IsEmptyPlaceholder(at) {
		t.Error("a mount point counts as data")
	}
	must(t, os.WriteFile(filepath.Join(dir, "data"), nil, 0o644))
	if s.IsEmptyPlaceholder(at) {
		t.Error("a file does not count as data")
	}
}
