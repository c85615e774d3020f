package access

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// deployerShell is the shell of a deployer in /shop, which has a quota.
type deployerShell struct {
	t          *testing.T
	node       *e2e.Node
	dir, token string
}

// startDeployerShell starts a secured node. The test's other commands run as its admin.
func startDeployerShell(t *testing.T) deployerShell {
	node := e2e.StartComposeCluster(t)
	e2e.CLI(t, "group", "set", "/shop", "--cpus", "6", "--mem", "4096")
	token := e2e.CLI(t, "user", "add", "ann", "--role", "deployer", "--group", "/shop")
	return deployerShell{t, node, t.TempDir(), strings.TrimSpace(string(token))}
}

func (s deployerShell) write(name, text string) {
	name = filepath.Join(s.dir, name)
	e2e.NoError(s.t, os.MkdirAll(filepath.Dir(name), 0o755))
	e2e.NoError(s.t, os.WriteFile(name, []byte(text), 0o644))
}

// run runs a script that must succeed and print the given texts.
func (s deployerShell) run(script string, want ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 4*e2e.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-ec", `muster() { "$0" "$@"; }; `+script, e2e.Binary)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "MUSTER_TOKEN="+s.token)
	cmd.WaitDelay = e2e.Timeout

	out, err := cmd.CombinedOutput()
	s.t.Logf("$ %s\n%s", script, out)
	if err != nil {
		s.t.Errorf("%s: %v", script, err)
	}
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			s.t.Errorf("%s did not print %q", script, text)
		}
	}
	return string(out)
}

func TestDeployerUsesShortNames_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	s := startDeployerShell(t)
	s.run("muster image push "+e2e.ComposeImageWith(t, "web:1"), "pushed shop/web:1")
	s.run("echo sesame | muster secret set password", "/shop/password")
	s.write("cluster/services/db.yaml", `
id: db
cpus: 0.1
cmd: 'trap exit TERM; httpd -f -h /data & wait'
shutdownDelaySeconds: 0.1
portDefinitions: [{port: 80}]
requirePorts: true
publish: [{port: 8080, targetPort: 80}]
secrets: {password: {source: password}}
env: {PASSWORD: {secret: password}}
container: {docker: {image: "web:1"}, volumes: [{containerPath: /data, persistent: {size: 16}}]}`)
	s.write("cluster/jobs/report.yaml", `
id: report
schedules: [{cron: "@yearly"}]
run: {cpus: 0.1, mem: 32, docker: {image: "web:1"}, cmd: 'until wget -qO- db.shop.muster:80/word; do sleep 1; done'}`)
	s.run("muster apply cluster", "+ service /shop/db", "+ job shop.report")
	s.run("muster apply --dry-run cluster", "no differences")
	s.run(`muster task exec db -- sh -c 'echo $PASSWORD >/data/word'`)
	s.run("muster job start report --follow", "sesame")
	s.run("muster run --follow --image web:1 -- wget -qO- db/word", "sesame")
	s.run("! muster run --image web:1 --mem 5000 -- true", "muster: the quota of group /shop is too small")
	s.run("muster service show db", "db.shop.muster:80", ":8080/tcp -> 80", "0.db.shop.muster")
	s.run("muster node list --service db", "healthy")
	s.run("! muster network check db db", "ask an admin")
	s.run("! muster service show /db", "limited to group /shop")

	s.run("muster volume backup db db.tar.zst", "/shop/db")
	s.run(`muster task exec db -- sh -c ': >/data/word'`)
	s.run("muster volume restore db db.tar.zst")

	s.run("muster image push " + e2e.ComposeImageWith(t, "shop/web:1", "/data"))
	s.run("muster service show db", "shop/web:1 was pushed again")
	s.run("! muster apply --dry-run cluster", "shop/web:1 was pushed again")
	s.run("muster service run cluster/services/db.yaml")
	s.run("muster apply --dry-run cluster", "no differences")
	s.run("muster service exec db -- cat /data/word", "sesame")
}

// The ID of each service's first task ends in 1, as a random ID may end in db.
func TestShortNameWinsOverTheEndOfATaskID_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	s := startDeployerShell(t)
	s.run("muster image push " + e2e.ComposeImageWith(t, "web:1"))
	for _, name := range []string{"1", "other"} {
		s.write("service.yaml", `{id: "`+name+`", cpus: 0.1, cmd: 'trap exit TERM; sleep 1d & wait',
  container: {docker: {image: "web:1"}}}`)
		s.run("muster service run service.yaml")
	}
	s.run(`muster task exec 1 -- sh -c 'echo in $MARATHON_APP_ID'`, "in /shop/1")
}
