package main

import (
	"regexp"
	"strings"
	"testing"
)

// exampleCall matches a call of muster in an example, up to a comment, a redirection or the next command.
var exampleCall = regexp.MustCompile(`(?m)(?:^ *|[|&] |\(|sudo )muster ((?:'[^']*'|"[^"]*"|\S#|[^\n|&<>)#'"])+)`)

// exampleLines returns the arguments of each call of muster in an example.
func exampleLines(example string) []string {
	var lines []string
	for _, m := range exampleCall.FindAllStringSubmatch(strings.ReplaceAll(example, "\\\n", ""), -1) {
		lines = append(lines, m[1])
	}
	return lines
}

func TestEveryCommandHasADescriptionAndAnExampleOfItself(t *testing.T) {
	top := root()
	for _, c := range visibleCommands(top) {
		if !c.Runnable() {
			continue
		}
		if c.Long == "" {
			t.Errorf("%s has no description", c.CommandPath())
		}

		found := false
		for _, line := range exampleLines(c.Example) {
			called, _, err := top.Find(strings.Fields(line))
			found = found || (err == nil && (called == c || called.Parent() == c))
		}
		if !found {
			t.Errorf("%s has no example of itself", c.CommandPath())
		}
	}
}

func TestExamplesParse(t *testing.T) {
	for _, c := range visibleCommands(root()) {
		for _, line := range exampleLines(c.Example) {
			top := fullRoot() // some flags reject a second value
			if err := parseCommand(top, line); err != nil {
				t.Errorf("%s: muster %s: %v", c.CommandPath(), line, err)
			}
		}
	}
}
