package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
)

var update = flag.Bool("update", false, "regenerate deploy/docs/cli.md")

const referenceIntro = `# CLI

This page is generated from the output of "muster COMMAND --help". Many commands accept these common flags:

`

func TestCLIReferenceIsUpToDate(t *testing.T) {
	const page = "../../deploy/docs/cli.md"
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

// cliReference generates the CLI reference page: an index by command group, followed by the help of each command.
func cliReference(root *cobra.Command) string {
	common := &cobra.Command{}
	cli.AddFlags(common)
	if common.Flag("output") == nil {
		output.AddFlag(common)
	}
	var index, details strings.Builder
	index.WriteString(strings.ReplaceAll(referenceIntro, `"`, "`"))
	fmt.Fprintf(&index, "```text\n%s```\n", flagUsages(common.Flags()))
	for _, group := range root.Groups() {
		fmt.Fprintf(&index, "\n**%s**\n\n", strings.TrimSuffix(group.Title, ":"))
		for _, c := range root.Commands() {
			if c.GroupID == group.ID && c.IsAvailableCommand() {
				fmt.Fprintf(&index, "- [%s](#muster-%[1]s): %s\n", c.Name(), c.Short)
				writeCommand(&details, c, common.Flags(), "##")
			}
		}
	}
	return index.String() + details.String()
}

// writeCommand writes the help of a command and its subcommands. Common flags are named but not described again.
func writeCommand(b *strings.Builder, c *cobra.Command, common *pflag.FlagSet, heading string) {
	own := pflag.NewFlagSet(c.Name(), pflag.ContinueOnError)
	var shared []string
	visit := func(f *pflag.Flag) {
		if same := common.Lookup(f.Name); same != nil && same.Usage == f.Usage {
			shared = append(shared, "`--"+f.Name+"`")
		} else {
			own.AddFlag(f)
		}
	}
	c.LocalFlags().VisitAll(visit)
	c.InheritedFlags().VisitAll(visit)

	help := []string{cmp.Or(c.Long, c.Short)}
	if c.Runnable() {
		help = []string{c.UseLine(), help[0]}
	}
	if c.HasExample() {
		help = append(help, "Examples:\n"+c.Example)
	}
	isDaemon := c.CommandPath() == "muster daemon"
	if own.HasAvailableFlags() && !isDaemon {
		help = append(help, "Flags:\n"+flagUsages(own))
	}
	fmt.Fprintf(b, "\n%s %s\n\n```text\n%s\n```\n", heading, c.CommandPath(), strings.TrimSpace(strings.Join(help, "\n\n")))
	if isDaemon {
		b.WriteString("\nEvery [setting](settings.md) is also a flag. `--config` names the settings file.\n")
	}
	if len(shared) > 0 && c.Runnable() {
		fmt.Fprintf(b, "\nCommon flags: %s.\n", strings.Join(shared, ", "))
	}
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			writeCommand(b, sub, common, "###")
		}
	}
}

func flagUsages(flags *pflag.FlagSet) string { return flags.FlagUsagesWrapped(118) }
