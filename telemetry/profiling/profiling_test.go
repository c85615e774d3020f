package profiling

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func TestProfilesAreSavedAndUnknownOnesFail(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(DirVariable, dir)
	if err := Serve(); err != nil {
		t.Fatal(err)
	}
	if n, err := Allocated(dir, os.Getpid()); n == 0 || err != nil {
		t.Errorf("Allocated returned %d, %v", n, err)
	}
	for name, known := range map[string]bool{"cpu": true, "heap": true, "none": false} {
		p, err := Start(dir, os.Getpid(), name)
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(dir, name)
		if err := p.Save(file); (err == nil) != known {
			t.Fatalf("%s: %v", name, err)
		}
		if data, err := os.ReadFile(file); known && !bytes.HasPrefix(data, []byte{0x1f, 0x8b}) {
			t.Errorf("profile %s is not gzip-compressed: starts with %.10q (error: %v)", name, data, err)
		}
	}
}
