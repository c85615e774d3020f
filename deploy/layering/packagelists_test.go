package layering

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// packageLists maps a design to the folder whose subfolders it must list.
var packageLists = map[string]string{
	"cmd/DESIGN.md":        "cmd/muster",
	"node/DESIGN.md":       "node",
	"node/fleet/DESIGN.md": "node/fleet",
	"offers/DESIGN.md":     "offers",
}

func TestDesignsListTheirPackages(t *testing.T) {
	for design, dir := range packageLists {
		text, err := os.ReadFile(filepath.Join(root, design))
		if err != nil {
			t.Fatal(err)
		}
		entries, err := os.ReadDir(filepath.Join(root, dir))
		if err != nil {
			t.Fatal(err)
		}
		var folders []string
		for _, entry := range entries {
			if entry.IsDir() && entry.Name() != "testdata" {
				folders = append(folders, entry.Name())
			}
		}
		listed := listedPackages(string(text))
		for _, folder := range folders {
			if !slices.Contains(listed, folder) {
				t.Errorf("%s: add %s/%s to the table of packages", design, dir, folder)
			}
		}
		for _, name := range listed {
			if !slices.Contains(folders, name) {
				t.Errorf("%s lists %s/%s, which does not exist", design, dir, name)
			}
		}
	}
}

// listedPackages returns the code spans in the first column of the tables whose first heading is "package" or "folder".
func listedPackages(text string) (names []string) {
	inTable := false
	for line := range strings.Lines(text) {
		row, isRow := strings.CutPrefix(line, "|")
		cell, _, _ := strings.Cut(row, "|")
		cell = strings.TrimSpace(cell)
		inTable = isRow && (inTable || cell == "package" || cell == "folder")
		if inTable {
			for _, span := range markdownCode.FindAllString(cell, -1) {
				names = append(names, strings.Trim(span, "`"))
			}
		}
	}
	return names
}
