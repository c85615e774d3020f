package cli

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestConfirmationNeedsAnExplicitAnswer(t *testing.T) {
	script, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer script.Close()
	for i, test := range []struct {
		in               io.Reader
		yes, typed, want bool
	}{
		{in: strings.NewReader("")}, {in: strings.NewReader("no\n")}, {in: strings.NewReader("Y\n"), want: true},
		{in: script, want: true}, {in: strings.NewReader(""), yes: true, want: true},
		{in: strings.NewReader("y\n"), typed: true}, {in: strings.NewReader("prod\n"), typed: true, want: true},
		{in: script, typed: true}, {in: script, yes: true, typed: true, want: true},
	} {
		c := &cobra.Command{RunE: func(c *cobra.Command, _ []string) error {
			if test.typed {
				return ConfirmByTyping(c, "This deletes prod.", "prod", errors.New("add --yes"))
			}
			return Confirm(c, "Leave anyway?")
		}}
		AddYesFlag(c)
		c.SetIn(test.in)
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		c.SetArgs(map[bool][]string{true: {"--yes"}, false: {}}[test.yes])
		if err := c.ExecuteContext(t.Context()); (err == nil) != test.want {
			t.Errorf("case %d: got %v", i, err)
		}
	}
}
