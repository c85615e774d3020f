package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"muster/isolate/isolatetest"
)

// The service is global, so its bind mount is a config. It crashes in its first run.
const ownFilesFile = `
name: own
services:
  web:
    image: box
    init: true
    deploy: {mode: global}
    volumes: ["./conf:/conf"]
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
	isolatetest.NeedRoot(t)
	ownNetwork(t)
	dir, u := t.TempDir(), composeUser{t, t.TempDir()}
	dev := begin(t, "dev", "--nodes", "1", "--dir", dir)
	await(t, "the cluster to be ready", func() bool { return strings.Contains(dev.out.String(), "Ctrl-C") })
	defer func() {
		u.try("down -t 0")
		noError(t, dev.cmd.Process.Signal(os.Interrupt))
		dev.exit()
	}()
	output(t, "image", "push", composeImage(t))
	noError(t, os.WriteFile(filepath.Join(u.dir, "compose.yaml"), []byte(ownFilesFile), 0o644))
	noError(t, os.WriteFile(filepath.Join(u.dir, "conf"), []byte("-"), 0o644))

	const read = "exec web cat /runs /conf"
	noError(t, u.command("up", "-d").Run())
	u.await("aa-bb", read)
	u.expect("", "restart")
	u.await("aaa-bbb", read)
	u.expect("", "stop")
	u.expect("", "start")
	u.await("aaaa-bbbb", read)
	noError(t, u.command("up", "-d", "--force-recreate").Run())
	u.await("aa-bb", read)

	// With start-first, an edited bind mount replaces the containers.
	var stderr strings.Builder
	for _, content := range []string{"1", "2"} {
		noError(t, os.WriteFile(filepath.Join(u.dir, "edited"), []byte(content), 0o644))
		up := u.command("up", "--wait", "first")
		up.Stderr = &stderr
		noError(t, up.Run())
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
		noError(t, u.command(strings.Fields(command)...).Run())
		u.await(strings.Repeat("2", n+2), "exec --index 2 first cat /runs")
		u.expect("2", "exec --index 1 first cat /runs")
	}

	// An exited container starts with its own image, even if the tag has a new one.
	noError(t, u.command("up", "-d", "once").Run())
	u.await("exited\n", "ps -a --format {{.State}} once")
	output(t, "image", "push", composeImageWith(t, "box", "/new"))
	u.expect("", "start once")
	u.await("aa", "exec once cat /runs")
	u.expect("", "stop web")
	u.expect("", "start web")
	u.await("aaa-bbb", read)

	u.expect("", "down")
	await(t, "the writable layers to be deleted", func() bool {
		return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, "/upper/runs") {
				return fs.ErrExist
			}
			return err
		}) == nil
	})
}
