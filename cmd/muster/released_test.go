package main

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/offers/registry/gate"
)

var recordRelease = flag.Bool("record-release", false, "replace the last release's commands and flags with the current ones")

const (
	releaseNotesDir = "../../deploy/docs/releases"
	releasedFile    = "testdata/released-commands.txt"
	releasedHeader  = "# The commands, aliases and flags that the last release's manual shows, and those that it runs itself.\n" +
		"# A flag that ends in = takes a value.\n" +
		"# At each release, replace this file: go test ./cmd/muster -run ReleasedCommands -record-release\n"
)

// commandFlags maps the path of each command to its flags, written as in --output,-o=.
type commandFlags map[string][]string

func TestReleasedCommandsAndFlagsExistUnlessTheNotesNameThem(t *testing.T) {
	current := commandFlags{}
	current.addSubcommands(fullRoot(), "")
	if *recordRelease {
		if err := os.WriteFile(releasedFile, []byte(current.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	notes := readReleaseNotes(t)
	isInNotes := func(line string) bool { return regexp.MustCompile("`(muster )?" + line + "`").MatchString(notes) }
	for path, flags := range readReleasedCommands(t) {
		if _, exists := current[path]; !exists {
			if !isInNotes(path) {
				t.Errorf("`muster %s` is missing: restore it, or give its upgrade step in the release notes", path)
			}
			continue
		}
		for _, spelling := range flags {
			name, _, _ := strings.Cut(strings.TrimSuffix(spelling, "="), ",")
			withoutShorthand := func(s string) bool { return shorthand.ReplaceAllString(s, "") == spelling }
			exists := slices.Contains(current[path], spelling) || slices.ContainsFunc(current[path], withoutShorthand)
			if !exists && !isInNotes(path+" "+name) {
				t.Errorf("`muster %s %s` is missing or has changed: restore it, or give its upgrade step in the release notes",
					path, name)
			}
		}
	}
}

var shorthand = regexp.MustCompile(`,-\w`)

// readReleaseNotes returns the text of this release's pages.
func readReleaseNotes(t *testing.T) (notes string) {
	pages, err := filepath.Glob(filepath.Join(releaseNotesDir, gate.CurrentRelease+"*.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		notes += string(text)
	}
	return notes
}

// A spelling that the release notes list as removed must not have become another valid command line.
func TestRemovedSpellingsFailBeforeAnyRequest(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(releaseNotesDir, "0.8.0-spellings.md"))
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `([a-z][^`]*)` \\|").FindAllStringSubmatch(string(page), -1)
	if len(rows) < 150 {
		t.Fatalf("found %d spellings, want at least 150", len(rows))
	}

	optional := regexp.MustCompile(`[\[\]]`)
	for _, row := range rows {
		line := optional.ReplaceAllString(row[1], "")
		for _, variant := range []string{line, line + " a", line + " a b"} {
			requests, err := runLine(t, variant)
			if err == nil || exitCode(err) != 1 || requests != nil {
				t.Errorf("muster %s: got %v after the requests %q, want exit status 1 and no request", variant, err, requests)
			}
		}
	}
}

func readReleasedCommands(t *testing.T) commandFlags {
	text, err := os.ReadFile(releasedFile)
	if err != nil {
		t.Fatal(err)
	}
	released := commandFlags{}
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			path, flags, _ := strings.Cut(line, ":")
			released[path] = strings.Fields(flags)
		}
	}
	return released
}

// addSubcommands adds every command below parent, under each of its names.
func (all commandFlags) addSubcommands(parent *cobra.Command, prefix string) {
	for _, c := range parent.Commands() {
		var flags []string
		addFlag := func(f *pflag.Flag) { flags = append(flags, flagSpelling(f)) }
		c.LocalFlags().VisitAll(addFlag)
		c.InheritedFlags().VisitAll(addFlag)
		slices.Sort(flags)

		for _, name := range append([]string{c.Name()}, c.Aliases...) {
			all[prefix+name] = flags
			all.addSubcommands(c, prefix+name+" ")
		}
	}
}

func flagSpelling(f *pflag.Flag) string {
	spelling := "--" + f.Name
	if f.Shorthand != "" {
		spelling += ",-" + f.Shorthand
	}
	if f.NoOptDefVal == "" {
		spelling += "="
	}
	return spelling
}

func (all commandFlags) String() string {
	var text strings.Builder
	text.WriteString(releasedHeader)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		text.WriteString(strings.TrimSpace(path+": "+strings.Join(all[path], " ")) + "\n")
	}
	return text.String()
}
