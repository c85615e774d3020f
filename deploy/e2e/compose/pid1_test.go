package compose

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestComposeOutputAndExitOfPID1SurviveAKilledDaemon_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	d, p := e2e.StartComposeCluster(t), e2e.NewComposeProject(t)
	p.Up(`web: {<<: *box, restart: "no", command: [sh, -c,
  'echo pid $$$$; until [ -e /mnt/mesos/sandbox/stop ]; do sleep 0.1; done; echo last >/dev/stdout; exit 7']}`, "")
	d.Kill()
	d.Touch("*", "*", "stop")
	d.AwaitSandboxFile("*", "*", "stdout", "pid 1\nlast\n")
	d.MustStart()
	e2e.Await(t, "the exit status", func() bool {
		out, err := e2e.TryCLI("compose", "-f", p.File, "ps")
		return err == nil && strings.Contains(string(out), "status 7")
	})
}
