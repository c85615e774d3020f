package volume

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRelocateMovesDataAndNeverReplacesAny(t *testing.T) {
	m, outside := newMachine(t), t.TempDir()
	m.cfg.GroupDir = t.TempDir()
	s, v := m.boot(), m.volume("v", nil)
	must(t, s.Create(v))
	v, err := s.Locate(v.Location())
	must(t, err)
	for _, dir := range []string{v.Dir + "/a/table", v.Dir + "/b/other", outside + "/secret"} {
		must(t, os.MkdirAll(dir, 0o755))
	}
	must(t, os.Symlink(outside, filepath.Join(v.Dir, "link")))
	relocation := func(from, to string) Relocation {
		return Relocation{Location{Role: "db", ID: "v", Path: from}, Location{Group: "/shop", Path: to}, v.History}
	}
	outdated := relocation("a", "compose/a")
	outdated.Expected.Generation++
	wantError(t, s.Relocate(outdated), "has changed")
	for range 2 {
		must(t, s.Relocate(relocation("a", "compose/a")))
	}
	wantError(t, s.Relocate(relocation("a", "compose/elsewhere")), "moved to the group volume compose/a")
	for _, paths := range [][2]string{{"b", "compose/a"}, {"b", "../_other/b"}, {"link", "c"}, {"link/secret", "c"}} {
		if s.Relocate(relocation(paths[0], paths[1])) == nil {
			t.Errorf("moved %s to %s", paths[0], paths[1])
		}
	}
	for _, dir := range []string{s.GroupDir("/shop") + "/compose/a/table", v.Dir + "/b/other", outside + "/secret"} {
		if !exists(dir) {
			t.Errorf("%s is missing", dir)
		}
	}
	if os.MkdirAll(filepath.Join(v.Dir, "a"), 0o755) == nil {
		t.Error("a task with the previous definition would start with an empty directory")
	}
}
