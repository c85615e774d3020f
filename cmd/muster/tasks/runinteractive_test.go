package tasks

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestInteractiveRunRejectsConflictingFlags(t *testing.T) {
	for flags, want := range map[string]string{
		"-i -d": "--detach", "-i -n 2": "got --instances 2", "-i -o json": "-o json", "-it": "to be a terminal",
	} {
		c := RunCommand()
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		c.SetArgs(strings.Fields(flags + " sh"))
		if err := c.Execute(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want an error with %q", flags, err, want)
		}
	}
}
