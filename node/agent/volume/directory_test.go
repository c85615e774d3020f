package volume

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDestroyFollowsNoLink(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(outside, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, whole := range []bool{true, false} {
		m := newMachine(t, mountDisk(dir))
		s, v := m.boot(), m.volume("v", nil)
		if whole {
			v = m.volume("v", mountDisk(dir))
		}
		must(t, s.Create(v))
		if err := os.MkdirAll(filepath.Join(v.Dir, "deep"), 0o755); err != nil {
			t.Fatal(err)
		}
		for name, to := range map[string]string{"link": outside, "deep/link": outside, "up": ".."} {
			if err := os.Symlink(to, filepath.Join(v.Dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		must(t, s.Destroy(v))
		must(t, s.Trash.Reclaim(dir, func() bool { return false }))
		if left, _ := os.ReadDir(v.Dir); len(left) > 0 || exists(v.Dir) != whole || !exists(filepath.Join(outside, "file")) {
			t.Errorf("whole disk = %t: destroying the volume left files %v, want it emptied without following "+
				"symlinks", whole, left)
		}
	}
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
