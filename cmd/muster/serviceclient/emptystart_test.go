package serviceclient

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestProtectedGroupVolumeNeedsNoConstraint(t *testing.T) {
	for fields, warns := range map[string]bool{
		`"container":{"volumes":[{"groupVolume":"files"}]}`:                          true,
		`"standby":{},"container":{"volumes":[{"groupVolume":"files","mode":"RO"}]}`: true,
		`"standby":{},"container":{"volumes":[{"groupVolume":"files"}]}`:             false,
		`"backup":{},"container":{"volumes":[{"groupVolume":"files"}]}`:              false,
	} {
		var s outline
		if err := json.Unmarshal([]byte("{"+fields+"}"), &s); err != nil {
			t.Fatal(err)
		}
		var notes strings.Builder
		c := &cobra.Command{}
		c.SetErr(&notes)
		if noteUnpinnedGroupVolumes(c, s); strings.Contains(notes.String(), "hostname constraint") != warns {
			t.Errorf("%s: got %q", fields, notes.String())
		}
	}
}
