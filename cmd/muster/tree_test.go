package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/fleet/selector"
)

// fullRoot returns the root command with the commands that cobra adds when it runs.
func fullRoot() *cobra.Command {
	c := root()
	c.InitDefaultHelpCmd()
	c.InitDefaultVersionFlag()
	return c
}

// visibleCommands returns c and the commands below it that the help shows.
func visibleCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			all = append(all, visibleCommands(sub)...)
		}
	}
	return all
}

// allCommands returns c and every command below it.
func allCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		all = append(all, allCommands(sub)...)
	}
	return all
}

// A hidden command or flag is one that muster runs itself, or a habit from Docker Compose. Replaced ones are deleted.
func TestOnlyInternalCommandsAndFlagsAreHidden(t *testing.T) {
	for _, c := range allCommands(root())[1:] {
		path := strings.TrimPrefix(c.CommandPath(), "muster")
		if isInternal(path) || strings.HasPrefix(path, " compose") || c.Parent().Name() == "completion" {
			continue
		}
		if c.Hidden || c.Deprecated != "" {
			t.Errorf("%s is hidden", c.CommandPath())
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden && c.CommandPath() != "muster doctor" { // it starts itself, and the daemon starts it
				t.Errorf("%s --%s is hidden", c.CommandPath(), f.Name)
			}
		})
	}
}

func TestEveryListCommandAcceptsLs(t *testing.T) {
	for _, c := range visibleCommands(root()) {
		if c.Name() == "list" && findCommand(c.Parent(), []string{"ls"}) != c {
			t.Errorf("%s lacks the alias ls", c.CommandPath())
		}
	}
}

// TestCommandsFollowConventions checks the table in contributing.md.
func TestCommandsFollowConventions(t *testing.T) {
	common := &cobra.Command{}
	cli.AddYesFlag(common)
	cli.AddWaitFlag(common, true)
	cli.AddDryRunFlag(common)
	cli.AddSelectorFlags(common, &selector.Selector{})
	output.AddFlag(common)
	synonyms := strings.Fields("confirm gone assume-yes detach no-wait async plan preview format json wide agent host")
	exceptions := []string{
		"muster run --detach", "muster cluster webhook set --format", // these have another meaning
		"muster cluster recover --confirm", "muster cluster snapshot restore --confirm", // these take the cluster's name
	}
	for _, c := range visibleCommands(root())[1:] {
		path := c.CommandPath()
		if (c.Name() == "plan" || c.Name() == "diff") && path != "muster compose diff" { // that compares releases
			t.Errorf("%s: use --dry-run", path)
		}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			isDocker := c.Parent().Name() == "compose" && slices.Contains([]string{"detach", "format", "wait"}, f.Name)
			switch want := common.Flags().Lookup(f.Name); {
			case f.Hidden, isDocker, slices.Contains(exceptions, path+" --"+f.Name):
			case slices.Contains(synonyms, f.Name):
				t.Errorf("%s --%s: use the conventional flag", path, f.Name)
			case f.Name == "in-pool" && (c.Flag("node") == nil || c.Flag("with-label") == nil):
				t.Errorf("%s has only some of the node selectors", path)
			case want != nil && f.Name != "node" && !strings.HasSuffix(f.Usage, want.Usage):
				t.Errorf("%s --%s is not defined by the common function", path, f.Name)
			}
		})
	}
}

func TestHelpShowsGroupedCommandsWithCommonVerbs(t *testing.T) {
	top := root()
	for _, c := range visibleCommands(top)[1:] {
		if findCommand(c.Parent(), []string{c.Name()}) != c {
			t.Errorf("%s is defined twice", c.CommandPath())
		}
		switch c.Name() {
		case "ls", "get", "inspect", "describe", "remove", "delete":
			if c.Parent().Name() != "compose" { // it has Docker Compose's spelling
				t.Errorf("%s: use the verb list, show or rm", c.CommandPath())
			}
		}
		if c.Parent() == top && c.Name() != "version" && c.Name() != "completion" && !top.ContainsGroup(c.GroupID) {
			t.Errorf("%s is not in helpGroups", c.CommandPath())
		}
	}
}
