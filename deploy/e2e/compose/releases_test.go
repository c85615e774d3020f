package compose

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/deploy/testbed"
)

// releasedFile has a migration that logs its runs and waits for the file /log/go, and two services that follow it.
// The web server reports its code and its config. It exits if either is "broken".
const releasedFile = `
x-box: &box
  image: box
  init: true
  environment: {CODE: "@code"}
  configs: [{source: conf, target: /conf}]
services:
  log: {image: box, command: sleep 9999, init: true, restart: always, volumes: ["log:/log"]}
  migrate:
    <<: *box
    command: [sh, -c, 'echo $$CODE >>/log/runs; until [ ! -e /log/hold ]; do sleep 0.1; done; [ $$CODE != badsql ]']
    volumes: ["log:/log"]
  worker:
    <<: *box
    command: [sh, -c, 'echo $$CODE $$(cat /conf) >/version; exec sleep 9999']
    healthcheck: {test: [CMD, cat, /version], interval: 1m, start_interval: 100ms}
    x-muster: {shutdownDelaySeconds: 0}
    depends_on: {migrate: {condition: service_completed_successfully}}
  web:
    <<: *box
    command: [sh, -c, 'echo $$CODE $$(cat /conf) >/index.html; grep -q broken /index.html && exit 3; exec httpd -f -h /']
    healthcheck: {test: [CMD, wget, -qO-, "http://127.0.0.1/"], interval: 1m, start_interval: 100ms}
    ports: ["127.0.0.1:8080:80"]
    deploy: {update_config: {order: start-first}}
    x-muster: {shutdownDelaySeconds: 2, backoffSeconds: 0.1}
    depends_on: {worker: {condition: service_healthy}}
volumes: {log: {}}
configs: {conf: {content: "@conf"}}
`

// releasedProject is the project prod of a team.
type releasedProject struct {
	t     *testing.T
	node  *e2e.Node
	admin e2e.Caller
	ann   e2e.Caller
	file  string
}

func deployReleasedProject(t *testing.T) *releasedProject {
	p := &releasedProject{t: t, node: e2e.StartComposeCluster(t), file: filepath.Join(t.TempDir(), "compose.yaml")}
	p.admin = p.node.As(p.node.Token)
	p.ann = p.node.As(p.admin.Must("user", "add", "ann", "--role", "deployer", "--group", "/shop"))
	p.ann.Must(p.up("v1", "c1")...)
	return p
}

// up writes the file, and returns the command that deploys it.
func (p *releasedProject) up(code, conf string, flags ...string) []string {
	text := strings.NewReplacer("@code", code, "@conf", conf).Replace(releasedFile)
	e2e.NoError(p.t, os.WriteFile(p.file, []byte(text), 0o644))
	return append([]string{"compose", "-p", "shop/prod", "-f", p.file, "up", "--timeout", "2m"}, flags...)
}

// withoutFile returns a command that knows only the project's name.
func withoutFile(line string) []string {
	return append([]string{"compose", "-p", "shop/prod"}, strings.Fields(line)...)
}

func (p *releasedProject) runIn(service, script string) string {
	p.t.Helper()
	return strings.Join(strings.Fields(p.admin.Must(append(withoutFile("exec -T "+service+" sh -c"), script)...)), " ")
}

func fetchPage() string {
	c := &http.Client{Timeout: e2e.Timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	return strings.TrimSpace(e2e.BodyOrError(c.Get("http://127.0.0.1:8080/")))
}

func (p *releasedProject) expect(version, migrations string) {
	p.t.Helper()
	e2e.Await(p.t, "the port to serve "+version, func() bool { return fetchPage() == version })
	if got := p.runIn("worker", "cat /version"); got != version {
		p.t.Errorf("the worker runs %q, want %q", got, version)
	}
	if got := p.runIn("log", "cat /log/runs"); got != migrations {
		p.t.Errorf("got the migrations %q, want %q", got, migrations)
	}
}

func (p *releasedProject) expectOutput(command []string, wanted ...string) {
	p.t.Helper()
	got := strings.Join(strings.Fields(p.ann.Must(command...)), " ")
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			p.t.Errorf("%s: %q is missing from: %s", command, want, got)
		}
	}
}

// requestSteadily returns a function that fails the test if any request since has had another response.
func requestSteadily(t *testing.T, want string) (stopAndCheck func()) {
	ctx, stop := context.WithCancel(t.Context())
	var client sync.WaitGroup
	client.Go(func() {
		for testbed.Pause(ctx, 50*time.Millisecond) == nil {
			if got := fetchPage(); got != want {
				t.Errorf("got the response %q, want %q", got, want)
			}
		}
	})
	t.Cleanup(client.Wait)
	return func() {
		stop()
		client.Wait()
	}
}

func TestFailedReleaseIsUndoneAsAWhole_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	p := deployReleasedProject(t)
	p.expect("v1 c1", "v1")

	stopRequests := requestSteadily(t, "v1 c1")
	p.ann.MustFail("migrate failed", p.up("badsql", "c2")...)
	p.expect("v1 c1", "v1 badsql")
	p.ann.MustFail("Release 3 is undone", p.up("broken", "c2", "-d")...)
	p.expect("v1 c1", "v1 badsql broken")
	p.ann.MustFail("web failed", p.up("v1", "broken")...)
	p.expect("v1 c1", "v1 badsql broken v1")
	stopRequests()

	// More versions of the config have been stored than an unused one would outlast.
	p.ann.Must(p.up("v2", "c2", "-m", "Second")...)
	for i := range 6 {
		e2e.NoError(t, os.WriteFile(p.file, []byte(fmt.Sprint(i)), 0o644))
		p.ann.Must("config", "set", "/shop/prod/conf", "--no-restart", "--from-file", p.file)
	}
	p.expectOutput(withoutFile("history"), "ann current migrate, web, worker Second", "ann undone")
	p.expectOutput(withoutFile("diff"), "From release 1 to release 5", `env.CODE: "v1" => "v2"`)
	p.expectOutput(withoutFile("rollback"), "release 6 restores release 1")
	p.expect("v1 c1", "v1 badsql broken v1 v2")
}

func TestReleaseOutlivesItsCommandAndItsLeader_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	p := deployReleasedProject(t)
	for _, c := range []struct{ code, result, version, migrations string }{
		{"v2", "succeeded", "v2 c-v2", "v1 v2"},
		{"broken", "undone", "v2 c-v2", "v1 v2 broken"},
	} {
		p.ann.Must(p.up(c.code, "c-"+c.code, "--wait=false")...)
		seen := map[string]bool{}
		e2e.AwaitFor(t, 4*e2e.Timeout, "the release to end", func() bool {
			var status struct {
				Deployment struct {
					State string
					Steps []struct{ Done bool }
				}
			}
			out, err := p.ann.Try(withoutFile("history -o json")...)
			if err != nil {
				return false
			}
			e2e.ParseJSON(t, []byte(out), &status)
			progress := fmt.Sprint(status.Deployment)
			if status.Deployment.State != c.result && !seen[progress] {
				seen[progress] = true
				p.node.Kill()
				p.node.MustStart()
			}
			return status.Deployment.State == c.result
		})
		t.Logf("%s: killed the leader %d times", c.code, len(seen))
		e2e.Await(t, "the node to report its containers", func() bool {
			_, err := p.admin.Try(withoutFile("exec -T log cat /log/runs")...)
			return err == nil
		})
		p.expect(c.version, c.migrations)
	}
}

func TestReleaseActsOnlyWithItsAuthorsPresentRights_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	p := deployReleasedProject(t)
	holdMigration := func(code string) {
		p.runIn("log", ">/log/hold")
		p.ann.Must(p.up(code, "c2", "--wait=false")...)
		e2e.Await(t, "the migration to start", func() bool { return strings.HasSuffix(p.runIn("log", "cat /log/runs"), code) })
	}

	holdMigration("v2")
	p.admin.MustFail("release 2 of shop/prod, started by ann, is in progress", p.up("v3", "c3")...)
	bob := p.node.As(p.admin.Must("user", "add", "bob", "--role", "deployer", "--group", "/bank"))
	bob.MustFail("permission", withoutFile("cancel")...)
	p.expectOutput(withoutFile("cancel"), "Release 2 is undone", "migrate: it is still running")

	holdMigration("v4")
	p.admin.Must("user", "rm", "ann")
	p.runIn("log", "busybox rm /log/hold")
	e2e.Await(t, "the release to fail", func() bool {
		out, _ := p.admin.Try("status") // it exits with 1 if there are problems
		return strings.Contains(out, "The release of project shop/prod is unfinished")
	})
	p.expect("v1 c1", "v1 v2 v4")
}
