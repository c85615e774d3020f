package volumeclient

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
)

func TestOnlyALongWaitPrintsProgress(t *testing.T) {
	for duration, want := range map[time.Duration]string{
		time.Second: "", time.Minute: "waiting up to two minutes for node2\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			c := &cobra.Command{}
			c.SetContext(t.Context())
			c.SetErr(&out)

			began := time.Now()
			err := await(c, func() (string, error) {
				if time.Since(began) < duration {
					return "node2", nil
				}
				return "", nil
			})
			if err != nil || out.String() != want {
				t.Errorf("after %v: got %q and %v, want %q", duration, out.String(), err, want)
			}
		})
	}
}
