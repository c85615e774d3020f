package main

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// fullRoot returns the root command with the commands that cobra adds when it runs.
func fullRoot() *cobra.Command {
	c := root()
	c.InitDefaultHelpCmd()
	c.InitDefaultVersionFlag()
	c.InitDefaultCompletionCmd()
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

func TestReleasedCommandsAndFlagsStillExist(t *testing.T) {
	text, err := os.ReadFile("testdata/released-commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	top := fullRoot()
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		path, flags, _ := strings.Cut(line, ":")
		c, rest, err := top.Find(strings.Fields(path))
		if err != nil || len(rest) > 0 || c.Deprecated != "" {
			t.Errorf("muster %s is missing or deprecated", path)
			continue
		}
		for flag := range strings.FieldsSeq(flags) {
			names, takesValue := strings.CutSuffix(flag, "=")
			name, short, _ := strings.Cut(strings.TrimPrefix(names, "--"), ",-")
			f := c.Flag(name)
			if f == nil || f.Deprecated+f.ShorthandDeprecated != "" || short != "" && f.Shorthand != short ||
				takesValue != (f.NoOptDefVal == "") {
				t.Errorf("muster %s %s is missing, changed or deprecated", path, flag)
			}
		}
	}
}

func TestRecommendedSpellingsMatchOlderOnes(t *testing.T) {
	top := root()
	for _, s := range spellings {
		older, c := findCommand(top, strings.Fields(s.older)), findCommand(top, strings.Fields(s.recommended))
		if older.IsAvailableCommand() || !c.IsAvailableCommand() {
			t.Errorf("the help must show %q and hide %q", s.recommended, s.older)
		}
		if c.Short != older.Short || c.Runnable() && c.Flags() != older.Flags() {
			t.Errorf("%q is not the same command as %q", s.recommended, s.older)
		}
	}
}

func TestHelpShowsFewCommandsWithCommonVerbs(t *testing.T) {
	top, count := root(), 0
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
		if c.Parent() == top && c.Name() != "version" {
			if count++; !top.ContainsGroup(c.GroupID) {
				t.Errorf("%s is not in helpGroups", c.CommandPath())
			}
		}
	}
	if count > 30 {
		t.Errorf("the help shows %d top-level commands: make the new ones subcommands", count)
	}
}
