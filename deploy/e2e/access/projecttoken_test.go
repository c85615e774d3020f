package access

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
)

func TestTokenDeploysOneProjectOfATeam_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	team := startDeployerShell(t)
	ci := team
	ci.token = strings.TrimSpace(string(e2e.CLI(t, "user", "add", "ci", "--role", "deployer", "--group", "/shop/prod")))
	team.write("compose.yaml", `
services:
  web:
    image: "app:${TAG:-1}"
    command: [sh, -c, "trap exit TERM; sleep 1d & wait"]
    restart: always
    secrets: [password]
secrets: {password: {external: true}}`)
	team.run("muster image push "+e2e.ComposeImageWith(t, "app:1"), "pushed shop/app:1")
	team.run("echo sesame | muster secret set password")
	team.run("muster compose -p staging up -d", "limited to 0.5 CPUs and 1024 MiB")

	ci.run("! muster image push "+e2e.ComposeImageWith(t, "shop/app:2"), "must begin with")
	team.run("muster group set prod --project", "/shop/prod is a project of /shop")
	ci.run("muster image push "+e2e.ComposeImageWith(t, "app:2"), "pushed shop/app:2")
	ci.run("! muster image push "+e2e.ComposeImageWith(t, "app:1", "/data"), "a service or job outside it")
	ci.run("TAG=2 muster compose -p prod up -d")
	ci.run("muster compose -p prod exec -T web cat /run/secrets/password", "sesame")
	ci.run("! muster compose -p staging down", "limited to the project shop/prod")
	ci.run("! echo x | muster secret set /shop/password", "limited to group /shop/prod")
	team.run("muster service show prod/web", "shop/app:2", "cpus:0.5 mem:1024")

	// The container has the default limit, and keeps running when the quota changes.
	const limit = "cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes"
	ci.run("muster compose -p prod exec -T web sh -c '"+limit+"; echo score $(cat /proc/1/oom_score_adj); echo >/same'",
		"1073741824", "score 500")
	e2e.CLI(t, "group", "set", "/shop", "--cpus", "12", "--mem", "8192")
	ci.run("TAG=2 muster compose -p prod up -d && muster compose -p prod exec -T web cat /same")
	ci.run("muster compose -p prod down")
}
