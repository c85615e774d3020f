package fetch

import (
	"os"
	"strings"
	"testing"
	"unsafe"
)

func TestUnpackLimitsMemoryForReadOnlyDirectories(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	x := &unpacker{root: root, guard: &diskGuard{}, nameBytes: maxReadOnlyNames - 4}
	header := strings.Repeat("d", 1<<20)
	if err := x.dir(header[:4], 0o555); err != nil {
		t.Fatal(err)
	}
	if unsafe.StringData(x.readOnlyDirs[0].name) == unsafe.StringData(header) {
		t.Error("the directory's name keeps its header in memory")
	}
	if x.dir("e", 0o555) == nil {
		t.Error("a name beyond the limit was accepted")
	}
}
