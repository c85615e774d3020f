package compose

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// A difference holds the words of one line of the probe that only one side prints.
type difference struct{ key, onlyDocker, onlyMuster string }

func (d difference) String() string {
	return fmt.Sprintf("%s (only in Docker: %q; only in muster: %q)", d.key, d.onlyDocker, d.onlyMuster)
}

// A manualDifference is an entry of the manual's table, which is the only list of accepted differences.
type manualDifference struct {
	difference
	appliesTo func(probeContainer) bool
}

// containerGroups defines the terms of the table's column "containers". A cell selects those that match all its terms.
var containerGroups = map[string]func(probeContainer) bool{
	"all":                  func(probeContainer) bool { return true },
	"Compose":              func(c probeContainer) bool { return c.via == viaCompose },
	"services and jobs":    func(c probeContainer) bool { return c.via != viaCompose },
	"root":                 func(c probeContainer) bool { return c.User == "" },
	"not root":             func(c probeContainer) bool { return c.User != "" },
	"with `cmd`":           func(c probeContainer) bool { return c.Command != nil },
	"with `cap-add`":       func(c probeContainer) bool { return c.CapAdd != nil },
	"default capabilities": func(c probeContainer) bool { return !slices.Contains(c.CapDrop, "ALL") },
	"no `security-opt`":    func(c probeContainer) bool { return c.SecurityOpt == nil },
	"setuid disabled":      func(c probeContainer) bool { return c.via != viaCompose || c.SecurityOpt != nil },
	"with `tmpfs`":         func(c probeContainer) bool { return c.Tmpfs != nil },
	"read-only":            func(c probeContainer) bool { return c.ReadOnly },
	"writable":             func(c probeContainer) bool { return !c.ReadOnly },
}

// readManualDifferences parses rows of the form "| KEY, KEY | TERM, TERM | WORDS | WORDS | REASON |".
func readManualDifferences(t *testing.T) (all []manualDifference) {
	manual, err := os.ReadFile(e2e.SourcePath("deploy/docs/operations/isolation.md"))
	e2e.NoError(t, err)
	_, section, _ := strings.Cut(string(manual), "\n## Comparison with Docker\n")
	section, _, _ = strings.Cut(section, "\n#")

	for line := range strings.Lines(section) {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		cells := strings.Split(line, "|")
		if len(cells) != 7 || strings.TrimSpace(cells[5]) == "" {
			t.Fatalf("expected five cells, of which the last gives a reason: %s", line)
		}
		appliesTo := parseContainerGroups(t, strings.TrimSpace(cells[2]))
		for key := range strings.SplitSeq(cells[1], ",") {
			d := difference{strings.Trim(key, " `"), strings.Trim(cells[3], " `"), strings.Trim(cells[4], " `")}
			all = append(all, manualDifference{d, appliesTo})
		}
	}
	return all
}

func parseContainerGroups(t *testing.T, cell string) func(probeContainer) bool {
	terms := strings.Split(cell, ", ")
	for _, term := range terms {
		if containerGroups[term] == nil {
			t.Fatalf("the manual names the containers %q, which containerGroups does not define", term)
		}
	}
	return func(c probeContainer) bool {
		return !slices.ContainsFunc(terms, func(term string) bool { return !containerGroups[term](c) })
	}
}

// parseProbe returns the words of each key. An unexpected line, such as an error message, becomes a word too.
func parseProbe(output string) map[string][]string {
	words := map[string][]string{}
	for line := range strings.Lines(output) {
		key, value, found := strings.Cut(line, ":")
		if !found {
			key, value = "other output", line
		}
		words[key] = append(words[key], strings.Fields(value)...)
	}
	return words
}

// compareProbes returns the differences between two outputs. It skips the paths that one of the kernels lacks.
func compareProbes(dockerOutput, musterOutput string) (all []difference) {
	docker, muster := parseProbe(dockerOutput), parseProbe(musterOutput)
	keys := maps.Clone(docker)
	maps.Copy(keys, muster)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if slices.Contains(docker[key], "absent") || slices.Contains(muster[key], "absent") {
			continue
		}
		d := difference{key, wordsNotIn(docker[key], muster[key]), wordsNotIn(muster[key], docker[key])}
		if d.onlyDocker != "" || d.onlyMuster != "" {
			all = append(all, d)
		}
	}
	return all
}

func wordsNotIn(words, others []string) string {
	isShared := func(word string) bool { return slices.Contains(others, word) }
	return strings.Join(slices.DeleteFunc(slices.Clone(words), isShared), " ")
}

// checkDifferences checks that a container differs from Docker's in exactly the ways that the manual lists for it.
func checkDifferences(t *testing.T, c probeContainer, observed []difference, rows []manualDifference) {
	t.Helper()
	var listed []difference
	for _, row := range rows {
		if row.appliesTo(c) {
			listed = append(listed, row.difference)
		}
	}

	for _, d := range observed {
		if !slices.Contains(listed, d) {
			t.Errorf("%v: the manual does not list the difference %v", c, d)
		}
	}
	for _, d := range listed {
		if !slices.Contains(observed, d) {
			t.Errorf("%v: the manual lists a difference that does not exist: %v", c, d)
		}
	}
}
