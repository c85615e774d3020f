package compose

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

const appliedFile = `
x-box: &box
  image: box
  command: [sh, -c, 'trap exit TERM; sleep 9999 & wait']
  restart: always
  healthcheck: {test: [CMD, sh, -c, ":"], interval: 1m}
configs: {banner: {external: true}}
volumes: {data: {}}
services:
  migrate: {image: box, command: [sh, -c, 'echo "migration $STATUS"; exit $STATUS']}
  web:
    <<: *box
    configs: [banner]
    volumes: ["./services/web.yaml:/web.yaml:ro"]
    depends_on: {migrate: {condition: service_completed_successfully}}
`

func TestApplyReleasesProjectOfTeam_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	n := e2e.StartComposeCluster(t)
	ann := n.As(n.As(n.Token).Must("user", "add", "ann", "--role", "deployer", "--group", "/team"))
	dir := t.TempDir()
	write := func(name, text string) {
		name = filepath.Join(dir, name)
		e2e.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		e2e.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	}
	expectDrift := func(want ...string) {
		t.Helper()
		out, err := ann.Try("apply", dir, "--dry-run", "--prune")
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 2 {
			t.Fatalf("got %q and %v, want the exit status 2", out, err)
		}
		for _, text := range want {
			if !strings.Contains(out, text) {
				t.Errorf("got %q, want %q in it", out, text)
			}
		}
	}
	expect := func(line, want string) {
		t.Helper()
		got := ann.Must(strings.Fields("compose -p blog " + line)...)
		if got = strings.Join(strings.Fields(got), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}

	write("configs/banner.yaml", "{name: /team/blog/banner, text: hello}")
	write("projects/blog/.env", "STATUS=0\nCOMPOSE_FILE=compose.yaml:more.yaml\n")
	write("projects/blog/services/web.yaml", " world")
	write("projects/blog/compose.yaml", appliedFile)
	write("projects/blog/more.yaml", `
services:
  cache: {extends: {file: compose.yaml, service: web}}
  db: {extends: {file: compose.yaml, service: web}, volumes: ["data:/v"]}
`)
	expectDrift("+ config /team/blog/banner\n+ project team/blog\n", "    + /team/blog/web (new)")
	e2e.ParseJSON(t, []byte(ann.Must("apply", dir, "-o", "json")), new(any))
	expect("exec -T web cat /banner /web.yaml", "hello world")

	history := ann.Must("compose", "-p", "blog", "history", "-o", "json")
	ann.Must("apply", dir, "--dry-run", "--prune")
	ann.Must("apply", dir, "--prune")
	if after := ann.Must("compose", "-p", "blog", "history", "-o", "json"); after != history {
		t.Errorf("an unchanged project has changed from %s to %s", history, after)
	}

	write("projects/blog/.env", "STATUS=3\n")
	write("projects/blog/services/web.yaml", " again")
	expectDrift("~ project team/blog\n", "    - /team/blog/cache (deleted)", "! service /team/blog/db")
	ann.MustFail("Release 2 is undone, and the project is back at release 1", "apply", dir, "--prune")
	expect("exec -T cache cat /banner /web.yaml", "hello world")

	write("projects/blog/.env", "STATUS=0\n")
	write("projects/blog/services/web.yaml", " world")
	ann.Must("apply", dir)
	expect("ps --services", "cache db web")
	ann.Must("apply", dir, "--prune")
	expect("ps --services", "db web")

	e2e.NoError(t, os.RemoveAll(filepath.Join(dir, "projects", "blog")))
	expectDrift("! project team/blog")
	ann.Must("apply", dir, "--prune")
	expect("ps --services", "db web")

	write("projects/other/blog/compose.yaml", "services: {web: {image: box}}")
	ann.MustFail("outside your group", "apply", dir)
}
