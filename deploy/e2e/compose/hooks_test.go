//go:build release

package compose

import (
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
	p.Reject(`bad: {<<: *box, post_start: [{command: [sh, -c, exit 3]}]}`, "services.bad.post_start")
}
