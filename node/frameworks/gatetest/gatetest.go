package gatetest

import (
	_ "embed"
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/offers/registry/gate"
)

// released lists the fields that the previous release knows. Each line has a type and then some of its fields.
//
//go:embed released.txt
var released string

var record = flag.Bool("record-release", false, "add the fields without a tag to the released ones")

// CheckTags fails the test for each new field of the records that has no tag.
func CheckTags(t *testing.T, records ...any) {
	t.Helper()
	if *record {
		addToReleased(t, gate.Untagged(records...))
		return
	}
	known := parseFields(released)
	for _, field := range gate.Untagged(records...) {
		if owner, name := splitField(field); !slices.Contains(known[owner], name) {
			t.Errorf(`%s is new, so a leader of %s would drop it: tag it since:"%d"; see package gate`,
				field, gate.PreviousRelease, gate.Current)
		}
	}
}

func splitField(field string) (owner, name string) {
	i := strings.LastIndex(field, ".")
	return field[:i], field[i+1:]
}

// parseFields returns the names of the fields by type.
func parseFields(text string) map[string][]string {
	fields := map[string][]string{}
	for line := range strings.Lines(text) {
		owner, names, _ := strings.Cut(line, " ")
		fields[owner] = append(fields[owner], strings.Fields(names)...)
	}
	return fields
}

// addToReleased rewrites released.txt, so only one package may run it at a time.
func addToReleased(t *testing.T, fields []string) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "muster/node/frameworks/gatetest").Output()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(strings.TrimSpace(string(dir)), "released.txt")
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	all := parseFields(string(text))
	for _, field := range fields {
		owner, name := splitField(field)
		all[owner] = append(all[owner], name)
	}
	var lines strings.Builder
	for _, owner := range slices.Sorted(maps.Keys(all)) {
		names := slices.Compact(slices.Sorted(slices.Values(all[owner])))
		for some := range slices.Chunk(names, 8) {
			lines.WriteString(owner + " " + strings.Join(some, " ") + "\n")
		}
	}
	if err := os.WriteFile(file, []byte(lines.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
