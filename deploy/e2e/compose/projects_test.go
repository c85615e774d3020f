//go:build release

package compose

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

const teamFile = `
x-box: &box
  image: box
  init: true
  healthcheck: {test: [CMD, sh, -c, ":"], interval: 1m}
  x-muster: {shutdownDelaySeconds: 0}
services:
  seed:
    image: box
    command: [sh, -c, cat /run/secrets/word >/v/index.html]
    secrets: [word]
    volumes: ["data:/v"]
  db:
    <<: *box
    command: httpd -f -h /v
    volumes: ["data:/v", "own:/own"]
    networks: [back]
    depends_on: {seed: {condition: service_completed_successfully}}
  web: {<<: *box, image: !reset null, build: ., command: sleep 9999, networks: [back]}
networks: {back: {}}
volumes: {data: {}, own: {}}
secrets: {word: {environment: WORD}}
`

func TestComposePlacesProjectsBelowTeamGroup(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	n, file, image := e2e.StartComposeCluster(t), filepath.Join(t.TempDir(), "blog", "compose.yaml"), e2e.ComposeImage(t)
	e2e.NoError(t, os.Mkdir(filepath.Dir(file), 0o755))
	e2e.NoError(t, os.WriteFile(file, []byte(teamFile), 0o644))
	compose := func(line string) []string { return append([]string{"compose", "-f", file}, strings.Fields(line)...) }
	expect := func(u e2e.Caller, line, want string) {
		t.Helper()
		if got := strings.Join(strings.Fields(u.Must(compose(line)...)), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	admin := n.As(n.Token)
	deploy := func(team string) e2e.Caller {
		u := n.As(admin.Must("user", "add", team, "--role", "deployer", "--group", "/"+team))
		u.Must("image", "push", image, "--name", team+"/blog/web")
		t.Setenv("WORD", team)
		u.Must(compose("up --no-build --timeout 1m")...)
		return u
	}
	bob, ann := deploy("team-b"), deploy("team-a")
	admin.Must("group", "set", "/team-b", "--isolated")
	p := e2e.NewComposeProject(t)
	p.Write(`cache: {<<: *box, volumes: ["data:/v"]}`, "data: {x-muster: {scope: shared}}")
	ann.Must("compose", "-f", p.File, "-p", "team-a", "up", "--remove-orphans")
	expect(admin, "ls -q", "team-a team-a/blog team-b/blog")
	ann.MustFail("bad address", compose("exec -T web wget -qO- cache")...)
	ann.Must("compose", "-p", "team-a", "down", "--all-volumes")

	for _, line := range []string{"up --dry-run", "logs", "stop", "start", "restart db", "cp db:/v/index.html " + t.TempDir()} {
		ann.Must(compose(line)...)
	}
	expect(ann, "-p team-a/blog ps --services", "db web")
	for _, name := range []string{"db", "blog-db-1", "db.blog_back", "db.blog.team-a.muster"} {
		expect(ann, "-p blog exec -T web wget -qO- "+name, "team-a")
	}
	expect(ann, "run --rm -T seed cat /v/index.html", "team-a")
	ann.MustFail("permission", compose("-p team-b/blog down -v")...)
	ann.MustFail("permission", compose("-p team-b down -v")...)
	ann.Must(compose("down -v")...)
	expect(admin, "ls -aq", "team-b/blog")
	expect(bob, "exec -T web wget -qO- db", "team-b")
	admin.Must("compose", "-p", "team-b/blog", "down", "-v")
	expect(admin, "ls -aq", "")
}
