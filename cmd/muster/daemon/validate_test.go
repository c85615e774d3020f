package daemon

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestValidateRejectsSnapshotsWithoutAKey(t *testing.T) {
	c := daemonCommand()
	c.SetOut(io.Discard)
	c.SetErr(io.Discard)
	c.SetArgs([]string{"--validate", "--dir", t.TempDir(), "--snapshot-dir", t.TempDir()})
	if err := c.ExecuteContext(t.Context()); !strings.Contains(fmt.Sprint(err), "requires snapshot_key") {
		t.Errorf("got %v", err)
	}
}
