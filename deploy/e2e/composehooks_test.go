//go:build release

package e2e

import (
	"testing"

	"muster/isolate/isolatetest"
)

func TestComposeRunsHooksAndRestartsDependents(t *testing.T) {
	if isolatetest.RerunInNetworkNamespace(t) {
		return
	}
	startComposeCluster(t)
	p := newComposeProject(t)
	const web = `web: {<<: *box, volumes: ["log:/log"], depends_on: {db: {condition: service_started, restart: true}},
  post_start: [{command: [sh, -c, "echo $$A >>hooks"], working_dir: /log, environment: [A=start]}],
  pre_stop: [{command: [sh, -c, "echo stop >>/log/hooks"]}]}, `
	p.write(web+"db: {<<: *box}", "log: {}")
	p.run("up", "-d")
	p.run("up")
	p.expect("web", "cat /log/hooks", "start")
	p.up(web+"db: {<<: *box, environment: [V=2]}", "log: {}")
	p.expect("web", "cat /log/hooks", "start stop start")
	p.run("restart", "web")
	p.run("down", "-t", "1")
	p.run("up")
	p.expect("web", "cat /log/hooks", "start stop start stop start stop start")
	p.reject(`bad: {<<: *box, post_start: [{command: [sh, -c, exit 3]}]}`, "services.bad.post_start")
}
