//go:build release

package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestRecoveryAdoptsJobRunAndHoldsOneTimeService(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	c, dir := e2e.StartCluster(t, 1), t.TempDir()
	n, snapshot := c.AwaitLeader(), filepath.Join(dir, "snapshot")
	t.Setenv("MUSTER_API", n.API())
	define := func(kind, text string) {
		file := filepath.Join(dir, kind+".yaml")
		e2e.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		e2e.CLI(t, kind, "run", file)
	}
	awaitOutput := func(want string, args ...string) {
		t.Helper()
		e2e.Await(t, want, func() bool {
			out, err := e2e.TryCLI(args...)
			return err == nil && strings.Contains(string(out), want)
		})
	}
	define("service", `{"id": "/seed", "restartPolicy": "on-failure", "cmd": "until rm stop; do sleep 1; done"}`)
	define("job", `[{"id": "first", "run": {"cpus": 0.1, "mem": 32, "cmd": "true"}},
		{"id": "later", "run": {"cpus": 0.1, "mem": 32, "cmd": "echo began; sleep 20"}}]`)
	e2e.CLI(t, "job", "start", "first") // the snapshot must have the framework
	awaitOutput("succeeded", "job", "list")
	e2e.CLI(t, "cluster", "snapshot", "save", "--unencrypted", snapshot)
	_, err := e2e.TryCLI("task", "exec", "seed", "--", "touch", "stop")
	e2e.NoError(t, e2e.UnlessKilled(err))
	awaitOutput("exited", "service", "list")
	e2e.CLI(t, "job", "start", "later")
	awaitOutput("began", "job", "logs", "later")

	n.Kill()
	n.CLI("cluster", "snapshot", "restore", snapshot, "--dir", n.Dir, "--confirm", "muster")
	n.MustStart()
	awaitOutput(`"successCount": 1`, "job", "show", "later", "-o", "json")
	awaitOutput("began", "job", "logs", "later")
	awaitOutput("record them as completed", "cluster", "recovery")
	awaitOutput("may have completed", "service", "show", "seed")
	awaitOutput("/seed waits for confirmation to start", "status")
}
