package compose

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// The service is global, so its bind mount is a config. It crashes in its first run.
const ownFilesFile = `
name: own
configs: {conf: {content: '-'}}
services:
  web:
    image: box
    init: true
    deploy: {mode: global}
    configs: [conf]
    command: [sh, -c, 'echo -n a >>/runs; echo -n b >>/conf; [ $$(cat /runs) != a ] && exec sleep 9999']
  first:
    image: box
    init: true
    profiles: [first]
    restart: "no"
    deploy: {replicas: 2, update_config: {order: start-first}}
    x-muster: {shutdownDelaySeconds: 0}
    volumes: ["./edited:/edited:ro"]
    command: [sh, -c, 'cat /edited >>/runs; exec sleep 9999']
  once:
    image: box
    init: true
    restart: "no"
    profiles: [once]
    command: [sh, -c, 'echo -n a >>/runs; [ $$(cat /runs) = a ] || exec sleep 9999']
`

func TestComposeContainerKeepsItsFilesUntilRecreated_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	dir, u := filepath.Dir(e2e.StartComposeCluster(t).Dir), composeUser{t, t.TempDir()}
	e2e.NoError(t, os.WriteFile(filepath.Join(u.dir, "compose.yaml"), []byte(ownFilesFile), 0o644))

	const read = "exec web cat /runs /conf"
	e2e.NoError(t, u.command("up", "-d").Run())
	u.await("aa-bb", read)
	u.expect("", "restart")
	u.await("aaa-bbb", read)
	u.expect("", "stop")
	u.expect("", "start")
	u.await("aaaa-bbbb", read)
	e2e.NoError(t, u.command("up", "-d", "--force-recreate").Run())
	u.await("aa-bb", read)

	// With start-first, an edited bind mount replaces the containers.
	var stderr strings.Builder
	for _, content := range []string{"1", "2"} {
		e2e.NoError(t, os.WriteFile(filepath.Join(u.dir, "edited"), []byte(content), 0o644))
		up := u.command("up", "--wait", "first")
		up.Stderr = &stderr
		e2e.NoError(t, up.Run())
		u.await(content, "exec --index 1 first cat /runs")
		u.await(content, "exec --index 2 first cat /runs")
	}
	if !strings.Contains(stderr.String(), "first: files outside volumes are discarded") {
		t.Errorf("up printed no warning:\n%s", &stderr)
	}

	// Starting an exited replica leaves the other one alone.
	for n, command := range []string{"up -d first", "start first"} {
		_ = u.command("exec", "--index=2", "first", "sh", "-c", "kill 1").Run() // the session may be killed too
		u.await("exited\n", "ps --status exited --format {{.State}} first")
		e2e.NoError(t, u.command(strings.Fields(command)...).Run())
		u.await(strings.Repeat("2", n+2), "exec --index 2 first cat /runs")
		u.expect("2", "exec --index 1 first cat /runs")
	}

	// An exited container starts with its own image, even if the tag has a new one.
	e2e.NoError(t, u.command("up", "-d", "once").Run())
	u.await("exited\n", "ps -a --format {{.State}} once")
	e2e.CLI(t, "image", "push", e2e.ComposeImageWith(t, "box", "/new"))
	u.expect("", "start once")
	u.await("aa", "exec once cat /runs")
	u.expect("", "stop web")
	u.expect("", "start web")
	u.await("aaa-bbb", read)

	u.expect("", "down")
	e2e.Await(t, "the writable layers to be deleted", func() bool {
		return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, "/upper/runs") {
				return fs.ErrExist
			}
			return err
		}) == nil
	})
}
