package main

import (
	"cmp"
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
	"muster/cmd/muster/resolve"
	"muster/cmd/muster/settings"
)

var update = flag.Bool("update", false, "regenerate deploy/docs/reference/cli.md")

const referenceIntro = `# CLI

This generated page lists every command and its flags. "muster COMMAND --help" adds details and examples.
Most commands are a noun and a verb, such as "list", "show" or "rm". [Older spellings](#older-spellings) work too.
Flags listed after "settings:" set the [settings](settings.md) of the same name, and "--config" names their file.
Tables fit the terminal. "-o wide" shows every column; "MUSTER_TABLE_WIDTH" limits a pipe.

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
	page := referenceWriter{common.Flags(), map[string]*cobra.Command{}}
	index.WriteString(strings.ReplaceAll(referenceIntro, `"`, "`"))
	fmt.Fprintf(&index, "```text\n%s```\n\n", flagUsages(common.Flags()))
	fmt.Fprintf(&index, "Some also have these:\n\n```text\n%s```\n\n", flagUsages(changeFlags()))
	fmt.Fprintf(&index, "The selectors are:\n\n```text\n%s```\n\n", flagUsages(selectorFlags()))
	for _, group := range slices.Concat(root.Groups(), []*cobra.Group{{Title: "Other:"}}) {
		var links []string
		for _, c := range root.Commands() {
			if c.GroupID == group.ID && c.IsAvailableCommand() {
				links = append(links, fmt.Sprintf("[%s](#muster-%[1]s)", c.Name()))
				sections.WriteString(page.section(c))
			}
		}
		fmt.Fprintf(&index, "- **%s**\n  %s\n", group.Title, strings.Join(links, ",\n  "))
	}
	return index.String() + sections.String() + olderSpellingsSection(root)
}

// olderSpellingsSection lists the commands and flags that the help does not show.
func olderSpellingsSection(root *cobra.Command) string {
	var text strings.Builder
	text.WriteString("\n## Older spellings\n\nThese subcommands also work without their noun:\n\n")
	for _, n := range nouns {
		fmt.Fprintf(&text, "- `%s`: `%s`\n", n.noun, strings.ReplaceAll(n.commands, " ", "`, `"))
	}
	text.WriteString("\nThese were replaced too. An arrow leads to the flag to add, and an ellipsis is the newer command.\n\n")
	text.WriteString("|newer|older|\n|---|---|\n")
	row := func(current string, older ...string) {
		fmt.Fprintf(&text, "|`%s`|`%s`|\n", current, strings.Join(older, "`, `"))
	}
	for _, s := range slices.Concat(renames, superseded) {
		row(s.current, s.older)
	}
	row("node list", nodeTables...)
	for _, kind := range slices.Sorted(maps.Keys(rolloutParents)) {
		row("rollout VERB "+kind, rolloutParents[kind]+" VERB")
	}
	for _, m := range merges {
		row(m.command, strings.Split(strings.NewReplacer("~ ", "…", " --", "`→`--").Replace(m.forms), ", ")...)
	}
	flags := map[string]string{}
	for _, c := range visibleCommands(root) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if current := f.Annotations[cli.ReplacedBy]; current != nil {
				flags[f.Name] = current[0]
			}
		})
	}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		if current := flags[name]; strings.Contains(current, " ") { // a command
			row(current, "--"+name)
		} else {
			row("--"+current, "--"+name)
		}
	}
	return text.String()
}

func selectorFlags() *pflag.FlagSet {
	c := &cobra.Command{}
	resolve.AddSelectors(c)
	return c.Flags()
}

// containsFlag reports whether set has a flag with the name and description of f.
func containsFlag(set *pflag.FlagSet, f *pflag.Flag) bool {
	same := set.Lookup(f.Name)
	return same != nil && same.Usage == f.Usage
}

// referenceWriter describes each flag once, and refers to that description wherever it is repeated.
type referenceWriter struct {
	common       *pflag.FlagSet            // flags that the introduction describes
	flagSections map[string]*cobra.Command // the top-level command whose section describes a flag
}

// section describes a top-level command and its subcommands.
func (w referenceWriter) section(top *cobra.Command) string {
	var entries []string
	for _, c := range visibleCommands(top) {
		if !c.Runnable() && !c.HasAvailablePersistentFlags() {
			continue
		}
		usage := fmt.Sprintf("%s\n  %s.\n", strings.TrimSuffix(c.UseLine(), " [flags]"), c.Short)
		usage = strings.ReplaceAll("\n"+cmp.Or(c.Annotations[formsAnnotation], usage), "\nmuster ", "\n")[1:]
		entries = append(entries, usage+w.flags(top, c))
	}
	return fmt.Sprintf("\n## %s\n\n```text\n%s```\n", top.CommandPath(), strings.Join(entries, "\n"))
}

// flags describes the flags of c. It omits the common ones, and only names settings and those that it described before.
func (w referenceWriter) flags(top, c *cobra.Command) string {
	daemon := &cobra.Command{}
	settings.AddAllFlags(daemon)
	own := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	named := map[string][]string{} // by the label of their line
	selectors, hasSelectors := selectorFlags(), true
	selectors.VisitAll(func(f *pflag.Flag) { hasSelectors = hasSelectors && containsFlag(c.LocalFlags(), f) })
	if hasSelectors {
		named["selectors"] = []string{"all"}
	}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		key := f.Name + f.Shorthand + f.Usage + f.DefValue
		var label string
		switch section := w.flagSections[key]; {
		case f.Hidden, containsFlag(w.common, f), hasSelectors && containsFlag(selectors, f),
			slices.Contains(strings.Fields(c.Annotations[formsAnnotation]), "--"+f.Name):
			return
		case containsFlag(changeFlags(), f):
			label = "also"
		case containsFlag(daemon.Flags(), f):
			label = "settings"
		case section == nil:
			w.flagSections[key] = top
			own.AddFlag(f)
			return
		case section == top:
			label = "above"
		default:
			label = "in " + section.Name()
		}
		named[label] = append(named[label], "--"+f.Name)
	})
	if c.CommandPath() == "muster daemon" {
		named["settings"] = []string{"all"}
	}
	text := flagUsages(own)
	for _, label := range slices.Sorted(maps.Keys(named)) {
		text += "      " + label + ": " + strings.Join(named[label], ", ") + "\n"
	}
	return text
}

// changeFlags returns the flags that confirm and preview a change. The default of --wait depends on the command.
func changeFlags() *pflag.FlagSet {
	c := &cobra.Command{}
	cli.AddYesFlag(c)
	cli.AddDryRunFlag(c)
	return c.Flags()
}

func flagUsages(flags *pflag.FlagSet) string { return flags.FlagUsagesWrapped(118) }
