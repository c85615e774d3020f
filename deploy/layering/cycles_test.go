package layering

import (
	"slices"
	"strings"
	"testing"
)

// The compiler rejects cycles between packages, but not between folders that have subpackages.
func TestFoldersOfNodeHaveNoCycles(t *testing.T) {
	imports := map[string][]string{}
	for _, s := range sources(t) {
		for _, i := range s.imports {
			if s.test || !strings.HasPrefix(s.dir, "node/") || !strings.HasPrefix(i, "muster/node/") {
				continue
			}
			from, to := strings.Split(s.dir, "/")[1], strings.Split(i, "/")[2]
			if from != to && !slices.Contains(imports[from], to) {
				imports[from] = append(imports[from], to)
			}
		}
	}
	var visit func(path []string, folder string)
	visit = func(path []string, folder string) {
		if slices.Contains(path, folder) {
			t.Fatalf("the folders %v import %s again", path, folder)
		}
		for _, next := range imports[folder] {
			visit(append(path, folder), next)
		}
		delete(imports, folder) // no cycle passes through it
	}
	for folder := range imports {
		visit(nil, folder)
	}
}
