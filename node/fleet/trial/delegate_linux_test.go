package trial

import (
	"errors"
	"os"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

func TestRootDoesNotRunAnotherUsersBinary(t *testing.T) {
	isolatetest.NeedRoot(t)
	dir := t.TempDir()
	s := storeIn(dir)
	installed, err := digestOfFile(ownBinary)
	upgraded := state{Binary: "planted", Installed: installed}
	if err := errors.Join(err, s.create(), s.write(stateFile, upgraded), os.Chown(dir, 1234, 1234)); err != nil {
		t.Fatal(err)
	}
	if err := Delegate(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "belongs to user 1234") {
		t.Errorf("got %v, want a rejection", err)
	}
}
