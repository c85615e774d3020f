package main

import "testing"

func TestRunIsTheSameWithoutTheOtherCommands(t *testing.T) {
	path := []string{"run"}
	got, want := findCommand(rootFor(path), path), findCommand(root(), path)
	if got.Long+got.UsageString() != want.Long+want.UsageString() {
		t.Errorf("got the usage\n%s\nwant\n%s", got.UsageString(), want.UsageString())
	}
}
