package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"muster/cmd/muster/output"
)

var update = flag.Bool("update", false, "regenerate deploy/docs/reference/cli")

const (
	referenceDir = "../../deploy/docs/reference/cli"
	optionsWidth = 110
)

const referenceIntro = `# CLI

These pages are generated from the help that "muster COMMAND --help" prints.

- Most commands are a noun and a verb, such as "list", "show" or "rm". "ls" is an alias of "list".
- "-o json" prints JSON for scripts. Tables fit the terminal, and "-o wide" shows every column. In a pipe, tables are
  as wide as they need to be, unless "MUSTER_TABLE_WIDTH" limits them.
- "--api" or "--context" selects the cluster. See [muster login](login.md).
- The flags of "muster daemon" set the [settings](../settings.md) of the same name.
`

func TestCLIReferenceIsUpToDate(t *testing.T) {
	pages := referencePages(root())
	if *update {
		writeReference(t, pages)
	}

	for name, want := range pages {
		got, err := os.ReadFile(filepath.Join(referenceDir, name))
		if err != nil || string(got) != want {
			t.Errorf("cli/%s is out of date: run go test ./cmd/muster -run CLIReference -update", name)
		}
	}
	files, err := os.ReadDir(referenceDir)
	if err != nil || len(files) != len(pages) {
		t.Errorf("%s has %d files, want %d: %v", referenceDir, len(files), len(pages), err)
	}
}

func writeReference(t *testing.T, pages map[string]string) {
	if err := os.RemoveAll(referenceDir); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(referenceDir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, text := range pages {
		if err := os.WriteFile(filepath.Join(referenceDir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// referencePages returns an index and a page for each top-level command, by file name.
func referencePages(root *cobra.Command) map[string]string {
	pages := map[string]string{}

	var index strings.Builder
	index.WriteString(strings.ReplaceAll(referenceIntro, `"`, "`"))
	for _, group := range slices.Concat(root.Groups(), []*cobra.Group{{Title: "Other commands:"}}) {
		fmt.Fprintf(&index, "\n## %s\n\n| command | purpose |\n|---|---|\n", strings.TrimSuffix(group.Title, ":"))
		for _, c := range root.Commands() {
			if c.GroupID == group.ID && c.IsAvailableCommand() {
				fmt.Fprintf(&index, "| [%s](%s.md) | %s |\n", c.CommandPath(), c.Name(), markdown(c.Short))
				pages[c.Name()+".md"] = commandPage(c)
			}
		}
	}
	pages["README.md"] = index.String()
	return pages
}

// commandPage describes a top-level command and all commands below it.
func commandPage(top *cobra.Command) string {
	var page strings.Builder
	page.WriteString("# " + commandSection(top))

	below := visibleCommands(top)[1:]
	if len(below) > 0 {
		page.WriteString("\n| command | purpose |\n|---|---|\n")
	}
	for _, c := range below {
		anchor := strings.ReplaceAll(c.CommandPath(), " ", "-")
		fmt.Fprintf(&page, "| [%s](#%s) | %s |\n", c.CommandPath(), anchor, markdown(c.Short))
	}
	for _, c := range below {
		page.WriteString("\n## " + commandSection(c))
	}
	return page.String()
}

// commandSection returns the title of a command, and its whole help.
func commandSection(c *cobra.Command) string {
	var text strings.Builder
	block := func(title, language, content string) {
		if content = strings.TrimRight(content, "\n"); content != "" {
			fmt.Fprintf(&text, "\n%s```%s\n%s\n```\n", title, language, content)
		}
	}

	fmt.Fprintf(&text, "%s\n\n%s.\n", c.CommandPath(), markdown(c.Short))
	if c.Runnable() {
		block("", "text", c.UseLine())
	}
	for paragraph := range strings.SplitSeq(strings.TrimPrefix(c.Long, c.Short+". "), "\n\n") {
		if strings.Contains(paragraph, "  ") { // it has indented lines or aligned columns
			block("", "text", paragraph)
		} else if paragraph != "" {
			fmt.Fprintf(&text, "\n%s\n", markdown(paragraph))
		}
	}
	if len(c.Aliases) > 0 {
		fmt.Fprintf(&text, "\nAlias: `%s`\n", strings.Join(c.Aliases, "`, `"))
	}

	block("Examples:\n\n", "sh", strings.ReplaceAll("\n"+c.Example, "\n  ", "\n")[1:])
	output.ShortenSwitches(c.LocalFlags(), c.InheritedFlags())
	block("Flags:\n\n", "text", c.LocalFlags().FlagUsagesWrapped(optionsWidth))
	block("Inherited flags:\n\n", "text", c.InheritedFlags().FlagUsagesWrapped(optionsWidth))
	return text.String()
}

// helpMarkup matches the parts of a help text that Markdown sets as code, and the characters that it must escape.
var helpMarkup = regexp.MustCompile("`[^`]+`|\"muster\\s[^\"]+\"|\\B--[a-z][a-z0-9-]*(=false)?|[*<]")

func markdown(help string) string {
	return helpMarkup.ReplaceAllStringFunc(help, func(part string) string {
		switch part {
		case "*":
			return `\*`
		case "<":
			return "&lt;"
		}
		return "`" + strings.Trim(part, "`\"") + "`"
	})
}
