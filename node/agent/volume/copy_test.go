package volume

import (
	"errors"
	"os"
	"testing"
)

func TestMountDiskKeepsNothingOfAnIncompleteCopy(t *testing.T) {
	disk := mountDisk(t.TempDir())
	m := newMachine(t, disk)
	s, err := Open(m.cfg)
	must(t, err)
	v, next := m.volume("copy", disk), m.volume("next", disk)
	root, err := os.Open(v.Dir)
	must(t, err)
	defer root.Close()
	must(t, errors.Join(s.Create(v), WriteCopy(root, Copy{First: v.Location()}), os.Mkdir(v.Dir+"/part", 0o700)))
	_, err = s.CheckRelocation(Relocation{
		From: Location{Role: "db", ID: "copy", Path: "part"}, To: Location{Group: "/g", Path: "part"},
		Expected: s.recordedHistory(v),
	})
	wantError(t, err, "no complete pass")
	must(t, s.Destroy(v))
	_, err = s.Lookup("db", "copy") // a pass would otherwise copy the emptied disk
	wantError(t, err, "being destroyed")
	s.DropRecord(v)
	entries, err := s.Trash.List(s.TrashDirs()...)
	must(t, err)
	wantError(t, s.Undelete(v, entries[0], func() error { return nil }), "no complete pass")
	must(t, errors.Join(s.Create(next), s.AdvanceForTask([]Volume{next}, 1)))
}
