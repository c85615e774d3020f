package main

import (
	"strings"
	"testing"
)

func TestCommandsThatAreBuiltAloneAreTheSame(t *testing.T) {
	for _, path := range [][]string{{"run"}, {"daemon"}, {"version"}} {
		alone := rootFor(path)
		got, want := findCommand(alone, path), findCommand(root(), path)
		if got.Long+got.UsageString() != want.Long+want.UsageString() {
			t.Errorf("got the usage\n%s\nwant\n%s", got.UsageString(), want.UsageString())
		}
		if n := len(alone.Commands()); n != 1 {
			t.Errorf("%v: %d commands were built, want 1", path, n)
		}
	}
}

func TestHelpShowsSwitchesWithoutValues(t *testing.T) {
	for _, c := range visibleCommands(fullRoot()) {
		if usage := c.UsageString(); strings.Contains(usage, "[=true") {
			t.Fatalf("%s has the usage:\n%s", c.CommandPath(), usage)
		}
	}
}
