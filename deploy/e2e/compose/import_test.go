package compose

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// shellIn runs a script in the project's directory.
func shellIn(p e2e.ComposeProject, script string) {
	p.T.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = filepath.Dir(p.File)
	if out, err := cmd.CombinedOutput(); err != nil {
		p.T.Fatalf("%s: %v: %s", script, err, out)
	}
}

// upPrints runs up, and checks its exit status and its messages, which it returns.
func upPrints(p e2e.ComposeProject, succeeds bool, want string, flags ...string) string {
	p.T.Helper()
	args := append([]string{"compose", "-f", p.File, "up", "--timeout", "3m"}, flags...)
	out, err := exec.Command(e2e.Binary, args...).CombinedOutput()
	if p.T.Logf("%s", out); (err == nil) != succeeds || !strings.Contains(string(out), want) {
		p.T.Fatalf("up: got the error %v, want success %v and the message %q", err, succeeds, want)
	}
	return string(out)
}

var settingsCommand = regexp.MustCompile(`muster node settings set .*`)

// runSettingsCommand runs the command that up has printed.
func runSettingsCommand(messages string) error {
	script := `muster() { "$0" "$@"; }; ` + settingsCommand.FindString(messages)
	if out, err := exec.Command("sh", "-c", script, e2e.Binary).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return nil
}

func TestComposeBindKeepsWritesAndGetsLocalEdits_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	p := e2e.NewComposeProject(t)
	shellIn(p, `mkdir -p app/.git; echo a >state.json; cd app; echo 1 >page; echo 1 >db; ln -s /missing link
		mkdir keys; echo a >keys/alice; echo b >keys/bob
		head -c 5000000 /dev/urandom >.git/pack; ln .git/pack hard; chown 70:71 db; chmod 600 db`)
	p.Write(`web: {<<: *box, volumes: ["./app:/app", "./state.json:/state.json"]}`, "")
	open, err := os.OpenFile(filepath.Join(filepath.Dir(p.File), "app/db"), os.O_RDWR, 0)
	e2e.NoError(t, err)
	upPrints(p, false, "app/db: stop it first")
	e2e.NoError(t, open.Close())
	upPrints(p, true, "importing the bind mount app")
	p.Expect("web", "cd /app; busybox stat -c %u:%g:%a db; busybox stat -c %h:%s hard; busybox readlink link; "+
		"echo written >db; echo b >>/state.json", "70:71:600 2:5000000 /missing")

	shellIn(p, "cd app; echo 2 >page; mkdir -p new/dir; echo 3 >new/dir/file; rm keys/bob")
	upPrints(p, true, "copying 5 local changes")
	p.Expect("web", "cd /app; cat page db new/dir/file /state.json; echo keys/*", "2 written 3 a b keys/alice")

	// Neither a file that a container has changed, nor the content of an emptied directory is deleted.
	shellIn(p, "cd app; mv db ../db; echo c >keys/carol")
	upPrints(p, true, "in a container: app/db")
	shellIn(p, "cd app; mv ../db db; rm keys/*")
	upPrints(p, true, "in a container: app/keys/alice")
	p.Expect("web", "cd /app; cat db; echo keys/*", "written keys/alice keys/carol")

	shellIn(p, "echo 4 >app/page; echo local >app/db")
	upPrints(p, false, "a container has also changed app/db")
	p.Expect("web", "cat /app/page /app/db", "2 written")
	upPrints(p, true, "copying 2 local changes", "--overwrite", "./app/db")
	p.Expect("web", "cat /app/page /app/db /app/db.~*", "4 local written")

	shellIn(p, "rm -r app state.json")
	upPrints(p, true, "web: unchanged")
}
