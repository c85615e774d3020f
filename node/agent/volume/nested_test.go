package volume

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"muster/offers/acl"
)

// wipedMountDisk returns a disk whose trash has the volume old, with a file of that name. next is not created yet.
func wipedMountDisk(t *testing.T) (m *machine, s *Store, old, next Volume) {
	disk := mountDisk(newDisk(t, "tmpfs"))
	m = newMachine(t, disk)
	s, old, next = m.boot(), m.volume("old", disk), m.volume("next", disk)
	next.Resource.Disk.Persistence.Principal = new(acl.BuiltInPrincipal)
	must(t, errors.Join(s.Create(old), os.WriteFile(filepath.Join(old.Dir, "old"), nil, 0o600), s.Destroy(old)))
	s.DropRecord(old)
	return m, s, old, next
}

func TestTrashOfMountDiskSurvivesTheLossOfTheRecords(t *testing.T) {
	m, _, _, _ := wipedMountDisk(t)
	must(t, os.Remove(filepath.Join(m.cfg.WorkDir, RecordsFile)))
	s := m.boot()
	if entries, err := s.Trash.List(s.TrashDirs()...); err != nil || len(entries) != 1 {
		t.Errorf("got the trash %v, %v, want the deleted volume", entries, err)
	}
}

func TestMountDiskHidesTrashFromItsNextVolume(t *testing.T) {
	m, s, old, next := wipedMountDisk(t)
	wantOnlyOwnFile := func(v Volume) {
		t.Helper()
		s = m.boot(v)
		found, err := s.Lookup("db", v.ID())
		must(t, errors.Join(err, s.AdvanceGeneration(found, 1)))
		for _, dir := range []string{s.Resolve(Mounts([]Volume{v}))[0].Source, found.Dir} {
			if names, err := os.ReadDir(dir); len(names) != 1 || names[0].Name() != v.ID() {
				t.Fatalf("the volume %s shows %v (%v)", v.ID(), names, err)
			}
		}
		must(t, errors.Join(s.Destroy(v), s.Destroy(v)))
	}
	must(t, errors.Join(s.Create(next), s.Create(next), os.WriteFile(filepath.Join(next.DataDir(), "next"), nil, 0o600)))
	wantOnlyOwnFile(next)
	for _, v := range []Volume{old, next} {
		s = m.boot()
		entries, err := s.Trash.List(s.TrashDirs()...)
		if len(entries) != 2 {
			t.Fatalf("the trash holds %v (%v), want both volumes", entries, err)
		}
		must(t, s.Undelete(v, entries[0], func() error { return nil }))
		wantOnlyOwnFile(v)
	}
}

func TestTaskCannotForgeTheBinOfItsMountDisk(t *testing.T) {
	for _, undelete := range []bool{false, true} {
		_, s, v, _ := wipedMountDisk(t)
		entries, err := s.Trash.List(s.TrashDirs()...)
		if must(t, err); undelete {
			must(t, s.Undelete(v, entries[0], func() error { return nil }))
		} else {
			must(t, s.Create(v))
		}
		outside := t.TempDir()
		must(t, errors.Join(os.Mkdir(outside+"/kept", 0o700), os.Symlink(outside, s.binIn(v.Disk))))
		must(t, s.Trash.AdvanceAges(0, append(s.TrashDirs(), s.Trash.OccupiedBins()...)...))
		must(t, errors.Join(s.Destroy(v), s.Destroy(v)))
		if names, err := os.ReadDir(outside); len(names) != 1 || names[0].Name() != "kept" {
			t.Errorf("undelete %t: the link's target holds %v (%v), want it unchanged", undelete, names, err)
		}
		if entries, err := s.Trash.List(s.TrashDirs()...); len(entries) != 1 {
			t.Errorf("undelete %t: the trash holds %v (%v), want the volume", undelete, entries, err)
		}
	}
}
