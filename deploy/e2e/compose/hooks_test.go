//go:build release

package compose

import (
	"fmt"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestComposeRunsHooksAndRestartsDependents(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	p := e2e.NewComposeProject(t)
	const web = `web: {<<: *box, volumes: ["log:/log"], depends_on: {db: {condition: service_started, restart: true}},
  post_start: [{command: [sh, -c, "echo $$A >>hooks"], working_dir: /log, environment: [A=start]}],
  pre_stop: [{command: [sh, -c, "echo stop >>/log/hooks"]}]}, `
	p.Write(web+"db: {<<: *box}", "log: {}")
	p.Run("up", "-d")
	p.Run("up")
	p.Expect("web", "cat /log/hooks", "start")
	p.Up(web+"db: {<<: *box, environment: [V=2]}", "log: {}")
	p.Expect("web", "cat /log/hooks", "start stop start")
	p.Run("restart", "web")
	p.Run("down", "-t", "1")
	p.Run("up")
	p.Expect("web", "cat /log/hooks", "start stop start stop start stop start")

	// A container of `run` gets no post_start hooks.
	p.Run("run", "--rm", "web", "sh", "-c", "exit 0")
	p.Expect("web", "busybox grep -c start /log/hooks", "4")

	// An edited hook restarts the container. It runs as its own user, and its output does not truncate the log.
	const edited = `web: {<<: *box, volumes: ["log:/log"], user: "70",
  post_start: [{command: [sh, -c, "echo first"]},
    {command: [sh, -c, "echo uid=$$(busybox id -u) >/dev/stdout"], user: "%d"}]}`
	for _, uid := range []int{71, 72} {
		p.Up(fmt.Sprintf(edited, uid), "log: {}")
		out := p.Run("logs", "web")
		if !strings.Contains(out, "first") || !strings.Contains(out, fmt.Sprint("uid=", uid)) {
			t.Errorf("the log lacks the output of the hooks with the user %d: %s", uid, out)
		}
	}

	p.Reject(`bad: {<<: *box, post_start: [{command: [sh, -c, exit 3]}]}`,
		"post_start hook 1 failed: Command exited with status 3")
}
