package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestRequireWaitRejectsWaitFalse(t *testing.T) {
	for line, want := range map[string]bool{"": true, "-w": true, "--wait=false": false} {
		c := AddWaitFlag(&cobra.Command{Args: cobra.NoArgs}, true)
		c.Flags().Bool("prune", false, "")
		RequireWait(c, "prune")
		if err := c.ParseFlags(strings.Fields("--prune " + line)); err != nil {
			t.Fatal(err)
		}
		if err := c.ValidateArgs(nil); Waits(c) != want || (err == nil) != want {
			t.Errorf("%q: Waits is %v, and --prune gives the error %v", line, Waits(c), err)
		}
	}
}
