package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"muster/cmd/muster/ask"
)

// manualCommand writes the pages of the manual. Packages bring them, so it is for who makes one.
func manualCommand() *cobra.Command {
	return &cobra.Command{
		Use: "manual DIR", Short: "Write man pages to a directory", Args: ask.One("DIR"), Hidden: true,
		RunE: func(c *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := c.Root()
			layOut(root)
			return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "muster " + root.Version, Manual: "muster"}, args[0])
		},
	}
}

// layOut makes Markdown of what commands say of themselves, with a list of those below them: lines in
// columns stay lines.
func layOut(c *cobra.Command) {
	c.DisableAutoGenTag = true
	var list strings.Builder
	for _, below := range c.Commands() {
		layOut(below)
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
