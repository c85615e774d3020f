package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

// shell runs a script in the project's directory.
func (p composeProject) shell(script string) {
	p.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = filepath.Dir(p.file)
	if out, err := cmd.CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// upPrints runs up, and checks its exit status and its messages, which it returns.
func (p composeProject) upPrints(succeeds bool, want string, flags ...string) string {
	p.t.Helper()
	args := append([]string{"compose", "-f", p.file, "up", "--timeout", "3m"}, flags...)
	out, err := exec.Command(binary, args...).CombinedOutput()
	if p.t.Logf("%s", out); (err == nil) != succeeds || !strings.Contains(string(out), want) {
		p.t.Fatalf("up: got the error %v, want success %v and the message %q", err, succeeds, want)
	}
	return string(out)
}

var settingsCommand = regexp.MustCompile(`muster node settings set .*`)

// runSettingsCommand runs the command that up has printed.
func runSettingsCommand(messages string) error {
	script := `muster() { "$0" "$@"; }; ` + settingsCommand.FindString(messages)
	if out, err := exec.Command("sh", "-c", script, binary).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return nil
}

func TestComposeBindKeepsWritesAndGetsLocalEdits_Long(t *testing.T) {
	t.Parallel()
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	p := newComposeProject(t)
	p.shell(`mkdir -p app/.git; echo a >state.json; cd app; echo 1 >page; echo 1 >db; ln -s /missing link
		head -c 5000000 /dev/urandom >.git/pack; ln .git/pack hard; chown 70:71 db; chmod 600 db`)
	p.write(`web: {<<: *box, volumes: ["./app:/app", "./state.json:/state.json"]}`, "")
	open, err := os.OpenFile(filepath.Join(filepath.Dir(p.file), "app/db"), os.O_RDWR, 0)
	noError(t, err)
	p.upPrints(false, "app/db: stop it first")
	noError(t, open.Close())
	p.upPrints(true, "importing the bind mount app")
	p.expect("web", "cd /app; busybox stat -c %u:%g:%a db; busybox stat -c %h:%s hard; busybox readlink link; "+
		"echo written >db; echo b >>/state.json", "70:71:600 2:5000000 /missing")

	p.shell("cd app; echo 2 >page; mkdir -p new/dir; echo 3 >new/dir/file; rm hard")
	p.upPrints(true, "in a container: app/hard")
	p.expect("web", "cd /app; cat page db new/dir/file /state.json; echo ha*", "2 written 3 a b hard")

	p.shell("echo 4 >app/page; echo local >app/db")
	p.upPrints(true, "a container has also changed app/db")
	p.expect("web", "cat /app/page /app/db", "2 written")
	p.upPrints(true, "copying 2 local changes", "--overwrite", "./app/db")
	p.expect("web", "cat /app/page /app/db /app/db.~*", "4 local written")

	p.shell("rm -r app state.json")
	p.upPrints(true, "web: unchanged")
}
