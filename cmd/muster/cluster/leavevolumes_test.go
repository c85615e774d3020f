package cluster

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestLeavingWithVolumesNeedsAnExplicitYes(t *testing.T) {
	for answer, want := range map[string]bool{"": false, "\n": false, "no\n": false, "Y\n": true} {
		c := &cobra.Command{}
		c.SetContext(t.Context())
		c.SetIn(strings.NewReader(answer))
		c.SetErr(io.Discard)
		if err := askToLeave(c); (err == nil) != want {
			t.Errorf("%q: got %v", answer, err)
		}
	}
}
