package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
)

// helpGroups lists the top-level commands that `muster --help` shows. Prefer a new subcommand to a new entry.
var helpGroups = []struct{ title, commands string }{
	{"Run workloads:", "compose framework job kubernetes run service task"},
	{"Store data:", "config image secret volume"},
	{"Operate a cluster:", "cluster doctor network node role rollout status"},
	{"Keep definitions in Git:", "apply export"},
	{"Manage access:", "context group login user"},
	{"Set up nodes:", "daemon dev init join token upgrade"},
}

// arrangeCommands applies the tables of older spellings to root, and groups the top-level commands.
func arrangeCommands(root *cobra.Command) {
	find := func(path string) *cobra.Command { return findCommand(root, strings.Fields(path)) }
	for _, s := range renamedCommands() {
		older, path := find(s.older), strings.Fields(s.current)
		last := len(path) - 1
		findCommand(root, path[:last]).AddCommand(copyCommand(older, path[last]))
		markReplaced(older, s.current)
	}
	for kind, parent := range rolloutParents {
		for _, verb := range find("rollout").Commands() {
			if verb.Name() != "rollback" || kind == "upgrade" || kind == "settings" {
				find(parent).AddCommand(withFirstArgument(verb, kind))
			}
		}
	}
	for _, path := range nodeTables {
		markReplaced(find(path), "node list")
	}
	for _, s := range superseded {
		markReplaced(find(s.older), s.current)
	}
	for _, m := range merges {
		var forms []form
		for entry := range strings.SplitSeq(strings.ReplaceAll(m.forms, "~", m.command), ", ") {
			path, selector, _ := strings.Cut(entry, " --")
			if older := find(path); older != nil { // some exist only on Linux
				forms = append(forms, form{older, selector})
				markReplaced(older, m.command+entry[len(path):])
			}
		}
		if forms != nil {
			mergeForms(find(m.command), m.summary, forms)
		}
	}
	for _, group := range helpGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, c := range root.Commands() {
			if slices.Contains(strings.Fields(group.commands), c.Name()) {
				c.GroupID = group.title
			}
		}
	}
}

func markReplaced(c *cobra.Command, current string) {
	c.Hidden, c.Annotations = true, map[string]string{cli.ReplacedBy: current}
}

// withFirstArgument returns an older spelling of c that implies its first argument.
func withFirstArgument(c *cobra.Command, first string) *cobra.Command {
	current, older := *c, copyCommand(c, c.Name())
	older.Use = strings.Join(slices.Delete(strings.Fields(c.Use), 1, 2), " ")
	older.Aliases = c.Aliases
	all := func(args []string) []string { return append([]string{first}, args...) }
	older.Args = func(c *cobra.Command, args []string) error { return current.Args(c, all(args)) }
	older.RunE = func(c *cobra.Command, args []string) error { return current.RunE(c, all(args)) }
	older.ValidArgsFunction = func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		return current.ValidArgsFunction(c, all(args), begun)
	}
	markReplaced(older, c.Parent().Name()+" "+c.Name()+" "+first)
	return older
}

// findCommand returns the command at a path of names or aliases below c, or nil.
func findCommand(c *cobra.Command, path []string) *cobra.Command {
	if len(path) == 0 {
		return c
	}
	for _, sub := range c.Commands() {
		if sub.Name() == path[0] || sub.HasAlias(path[0]) {
			return findCommand(sub, path[1:])
		}
	}
	return nil
}

// copyCommand returns a visible copy of c and its visible subcommands, because a command can have only one parent.
// The copy shares the flags and functions of c.
func copyCommand(c *cobra.Command, name string) *cobra.Command {
	clone := *c
	clone.ResetCommands()
	clone.Use, clone.Hidden, clone.Aliases = name+strings.TrimPrefix(c.Use, c.Name()), false, nil
	for _, sub := range c.Commands() {
		if !sub.Hidden {
			clone.AddCommand(copyCommand(sub, sub.Name()))
		}
	}
	return &clone
}
