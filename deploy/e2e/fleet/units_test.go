package fleet

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// systemd accepts the packaged unit files without warnings. The units keep restarting a daemon that cannot start yet.
// They also give tasks a moderate limit on open files, because some old programs allocate a table entry for every
// possible file.
func TestSystemdAcceptsUnits(t *testing.T) {
	t.Parallel()
	program, err := filepath.Abs(e2e.Binary)
	if err != nil {
		t.Fatal(err)
	}
	units, err := filepath.Glob("../../systemd/*.service")
	if err != nil || len(units) == 0 {
		t.Fatalf("%v, %v", units, err)
	}
	dir, arguments := t.TempDir(), []string{"verify", "--man=no", "--recursive-errors=no"}
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		copied := filepath.Join(dir, filepath.Base(unit))
		if err == nil {
			err = os.WriteFile(copied, []byte(strings.ReplaceAll(string(text), "/usr/bin/muster", program)), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		arguments = append(arguments, copied)
	}
	daemon, err := os.ReadFile("../../systemd/muster.service")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"StartLimitIntervalSec=0", "Restart=on-failure", "NotifyAccess=main", "LimitNOFILE=1024:1048576"} {
		if !strings.Contains(string(daemon), "\n"+line+"\n") {
			t.Errorf("muster.service does not contain the line %s", line)
		}
	}
	if out, err := exec.Command("systemd-analyze", arguments...).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v: %s", err, out)
	}
}
