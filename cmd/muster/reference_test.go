package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/cmd/muster/settings"
)

var update = flag.Bool("update", false, "regenerate deploy/docs/reference/cli.md")

const referenceIntro = `# CLI

This generated page lists every command and its flags. "muster COMMAND --help" adds details and examples.
Most commands are a noun and a verb, such as "list", "show" or "rm". [Older spellings](#older-spellings) work too.
Flags listed after "settings:" set the [settings](settings.md) of the same name, and "--config" names their file.

Commands that call the cluster accept these flags:

`

func TestCLIReferenceIsUpToDate(t *testing.T) {
	const page = "../../deploy/docs/reference/cli.md"
	want := cliReference(root())
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Error("cli.md is out of date: run go test ./cmd/muster -run CLIReference -update")
	}
}

// cliReference generates the CLI reference page: an index, a section per top-level command, and the older spellings.
func cliReference(root *cobra.Command) string {
	common := &cobra.Command{}
	cli.AddFlags(common)
	output.AddFlag(common)
	var index, sections strings.Builder
	index.WriteString(strings.ReplaceAll(referenceIntro, `"`, "`"))
	fmt.Fprintf(&index, "```text\n%s```\n\n", flagUsages(common.Flags()))
	for _, group := range slices.Concat(root.Groups(), []*cobra.Group{{Title: "Other:"}}) {
		var links []string
		for _, c := range root.Commands() {
			if c.GroupID == group.ID && c.IsAvailableCommand() {
				links = append(links, fmt.Sprintf("[%s](#muster-%[1]s)", c.Name()))
				sections.WriteString(referenceSection(c, common.Flags()))
			}
		}
		fmt.Fprintf(&index, "- **%s**\n  %s\n", group.Title, strings.Join(links, ",\n  "))
	}
	return index.String() + sections.String() + olderSpellingsSection()
}

// olderSpellingsSection groups the older spellings that only omit a noun, and lists the others in a table.
func olderSpellingsSection() string {
	var list, table strings.Builder
	byNoun := map[string][]string{}
	for _, s := range spellings {
		if noun, ok := strings.CutSuffix(s.recommended, " "+s.older); ok {
			byNoun[noun] = append(byNoun[noun], s.older)
		} else {
			fmt.Fprintf(&table, "| `%s` | `%s` |\n", s.older, s.recommended)
		}
	}
	for _, noun := range slices.Sorted(maps.Keys(byNoun)) {
		fmt.Fprintf(&list, "- `%s`: `%s`\n", noun, strings.Join(byNoun[noun], "`, `"))
	}
	return "\n## Older spellings\n\nThese subcommands also work without their noun:\n\n" + list.String() +
		"\nThese spellings are equivalent too:\n\n| older | recommended |\n|---|---|\n" + table.String()
}

// containsFlag reports whether set has a flag with the name and description of f.
func containsFlag(set *pflag.FlagSet, f *pflag.Flag) bool {
	same := set.Lookup(f.Name)
	return same != nil && same.Usage == f.Usage
}

// referenceSection describes a top-level command and its subcommands. It omits the common flags, only names those
// that are settings, and describes every other flag only once.
func referenceSection(top *cobra.Command, common *pflag.FlagSet) string {
	daemon := &cobra.Command{}
	settings.AddAllFlags(daemon)
	var entries []string
	described := map[string]bool{}
	for _, c := range visibleCommands(top) {
		if !c.Runnable() && !c.HasAvailablePersistentFlags() {
			continue
		}
		own := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
		var repeated, settingFlags []string
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			key := f.Name + f.Usage + f.DefValue
			switch {
			case f.Hidden, containsFlag(common, f):
			case containsFlag(daemon.Flags(), f):
				settingFlags = append(settingFlags, "--"+f.Name)
			case described[key]:
				repeated = append(repeated, "--"+f.Name)
			default:
				described[key] = true
				own.AddFlag(f)
			}
		})
		flags := flagUsages(own)
		if c.CommandPath() == "muster daemon" {
			settingFlags = []string{"all"}
		}
		if len(settingFlags) > 0 {
			flags += "      settings: " + strings.Join(settingFlags, ", ") + "\n"
		}
		if len(repeated) > 0 {
			flags += "      as above: " + strings.Join(repeated, ", ") + "\n"
		}
		entries = append(entries, fmt.Sprintf("%s\n  %s.\n%s", strings.TrimSuffix(c.UseLine(), " [flags]"), c.Short, flags))
	}
	return fmt.Sprintf("\n## %s\n\n```text\n%s```\n", top.CommandPath(), strings.Join(entries, "\n"))
}

func flagUsages(flags *pflag.FlagSet) string { return flags.FlagUsagesWrapped(118) }
