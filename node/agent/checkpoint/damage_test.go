package checkpoint

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"muster/offers/mesos"
)

func usedJournal(t *testing.T) (dir, path string, content []byte) {
	dir = t.TempDir()
	j, _, stop := running(t, Config{Dir: dir})
	put(t, j, append(sample(), &Record{Record: &Record_Agent{&Agent{AgentId: &mesos.AgentID{Value: new("a")}}}},
		&Record{Record: &Record_Resources{&Resources{Made: []*mesos.Resource{{Name: new("disk")}}}}})...)
	content, err := os.ReadFile(j.path)
	if err := errors.Join(err, stop()); err != nil {
		t.Fatal(err)
	}
	return dir, j.path, content
}

func TestDamagedJournalIsRejectedAndRebuilt(t *testing.T) {
	empty := func([]byte) []byte { return nil }
	for name, c := range map[string]struct {
		damage     func([]byte) []byte
		remove     []string // a recreated journal has no synced length, like one of an earlier release
		hasVolumes bool
	}{
		"truncated":            {damage: func(b []byte) []byte { return b[:len(b)/2] }},
		"last record":          {damage: func(b []byte) []byte { b[len(b)-1] ^= 1; return b }},
		"first record":         {func(b []byte) []byte { b[len(magic)] ^= 1; return b }, []string{"journal", essentialsFile}, false},
		"empty beside a copy":  {empty, []string{"journal"}, false},
		"empty beside volumes": {empty, []string{"journal", essentialsFile}, true},
	} {
		dir, path, b := usedJournal(t)
		for _, file := range c.remove {
			if err := os.Remove(filepath.Join(dir, file)); err != nil {
				t.Fatal(err)
			}
		}
		b = c.damage(b)
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := Open(Config{Dir: dir, HasVolumes: c.hasVolumes}, nil); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("%s: Open() = %v, want ErrCorrupt", name, err)
		}
		if _, err := Rebuild(dir); err != nil {
			t.Fatal(err)
		}
		s := read(t, dir)
		if found := s.Agent.GetAgentId().GetValue() == "a" && len(s.Converted) == 1; found == c.hasVolumes || len(s.Tasks) > 0 {
			t.Errorf("%s: rebuilt %+v", name, s)
		}
		if kept, err := os.ReadFile(path + ".damaged"); err != nil || !bytes.Equal(kept, b) {
			t.Errorf("%s: the damaged journal was not kept: %v", name, err)
		}
	}
}

func TestHoleInUnsyncedWriteIsNotDamage(t *testing.T) {
	for _, write := range []func(string, []byte) error{overwrite, recreate} {
		dir, path, b := usedJournal(t)
		for _, hole := range [][]byte{make([]byte, sectorSize-len(b)%sectorSize), append([]byte{1}, make([]byte, sectorSize)...)} {
			if err := write(path, slices.Concat(b, hole, b[len(magic):])); err != nil {
				t.Fatal(err)
			}
			if s := read(t, dir); len(s.Converted) != 1 {
				t.Errorf("read %+v", s)
			}
		}
	}
}

func overwrite(path string, b []byte) error { return os.WriteFile(path, b, 0o600) }

// recreate drops the synced length.
func recreate(path string, b []byte) error { return errors.Join(os.Remove(path), overwrite(path, b)) }

func firstRecordEnd(journal []byte) int {
	body, _ := frame(journal[len(magic):])
	return len(magic) + headSize + len(body)
}

func TestHoleBeforeCopiedVolumesIsDamage(t *testing.T) {
	dir, path, b := usedJournal(t)
	if err := recreate(path, slices.Insert(b, firstRecordEnd(b), make([]byte, sectorSize)...)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := Open(Config{Dir: dir}, nil); !errors.Is(err, ErrCorrupt) {
		t.Errorf("Open() = %v, want ErrCorrupt", err)
	}
}

func TestRebuildPrefersRecordsAfterTheDamage(t *testing.T) {
	dir, path, b := usedJournal(t)
	two, err := appendFrame(nil, &Record{Record: &Record_Resources{&Resources{Made: []*mesos.Resource{{}, {}}}}})
	for _, c := range []struct {
		journal []byte
		want    int
	}{
		{slices.Concat([]byte(magic), two), 1}, // shorter than the synced length
		{slices.Concat(b, two, []byte("damage")), 1},
		{slices.Concat(b, []byte("damage"), two), 2},
	} {
		if err := errors.Join(err, overwrite(path, c.journal)); err != nil {
			t.Fatal(err)
		}
		if s, err := Rebuild(dir); err != nil || len(s.Converted) != c.want {
			t.Errorf("Rebuild() = %+v, %v; want %d resources", s, err, c.want)
		}
	}
}
