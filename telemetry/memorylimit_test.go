package telemetry

import (
	"os"
	"path/filepath"
	"testing"
)

func TestTightestMemoryLimitReplacesMachineMemory(t *testing.T) {
	for name, c := range map[string]struct {
		files            map[string]string
		total, available uint64
	}{
		"no cgroup": {nil, 1000, 600},
		"no limit":  {map[string]string{"a/b/memory.max": "max\n"}, 1000, 600},
		"v2, limit on the parent": {map[string]string{
			"a/memory.max": "400\n", "a/memory.current": "300\n", "a/memory.stat": "anon 5\ninactive_file 50\n",
			"a/c/memory.current": "70\n", "a/c/memory.stat": "", // already included in the parent's usage
		}, 400, 150},
		"the sibling counts": {map[string]string{
			"a/b/memory.max": "400\n", "a/b/memory.current": "100\n", "a/b/memory.stat": "",
			"a/c/memory.current": "250\n", "a/c/memory.stat": "inactive_file 10\n",
		}, 400, 60},
		"v1": {map[string]string{
			"memory/a/b/memory.limit_in_bytes": "400\n", "memory/a/b/memory.usage_in_bytes": "300\n",
			"memory/a/b/memory.stat": "inactive_file 1\ntotal_inactive_file 100\n",
		}, 400, 200},
		"the machine has less left": {map[string]string{
			"memory.max": "900\n", "memory.current": "100\n", "memory.stat": "",
		}, 1000, 600},
	} {
		root := t.TempDir()
		for file, text := range c.files {
			path := filepath.Join(root, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		m := Machine{MemTotal: 1000, MemAvailable: 600}.withinCgroup(root, "a/b", "a/c")
		if m.MemTotal != c.total || m.MemAvailable != c.available {
			t.Errorf("%s: got %d of %d bytes of memory available, want %d of %d",
				name, m.MemAvailable, m.MemTotal, c.available, c.total)
		}
	}
}
