package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"muster/cmd/muster/cli"
)

// manualCommand returns the hidden command that generates man pages. It is used to build packages.
func manualCommand() *cobra.Command {
	return &cobra.Command{
		Use: "manual DIR", Short: "Write man pages to a directory", Args: cli.ExactlyOneArg("DIR"), Hidden: true,
		RunE: func(c *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := c.Root()
			formatManPage(root)
			return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "muster " + root.Version, Manual: "muster"}, args[0])
		},
	}
}

// formatManPage rewrites the help text of c and its subcommands as Markdown and appends a list of subcommands.
// Paragraphs with aligned columns become code blocks.
func formatManPage(c *cobra.Command) {
	c.DisableAutoGenTag = true
	var list strings.Builder
	for _, below := range c.Commands() {
		formatManPage(below)
		if below.IsAvailableCommand() {
			fmt.Fprintf(&list, "%-18s %s\n", below.Name(), below.Short)
		}
	}
	paragraphs := strings.Split(cmp.Or(c.Long, c.Short), "\n\n")
	if list.Len() > 0 {
		paragraphs = append(paragraphs, "Commands:", strings.TrimSuffix(list.String(), "\n"))
	}
	for i, p := range paragraphs {
		if strings.Contains(p, "   ") {
			paragraphs[i] = "    " + strings.ReplaceAll(p, "\n", "\n    ")
		}
	}
	c.Long = strings.Join(paragraphs, "\n\n")
}
