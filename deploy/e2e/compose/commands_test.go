package compose

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"muster/deploy/e2e"
)

// In commandsFile, web ignores SIGTERM for longer than the test may take, and db fails once.
const commandsFile = `
name: shop
services:
  db:
    image: box
    restart: always
    init: true
    entrypoint: [sh, -c]
    command: ['echo start; [ -e /data/ran ] && exec httpd -f -h /data; echo >/data/ran; exit 1']
    volumes: ["data:/data"]
  web:
    image: box
    scale: 2
    command: [sh, -c, 'trap "" TERM; echo one; echo two; exec sleep 9999']
    stop_grace_period: 1h
    environment: [A=file]
    volumes: ["files:/files"]
    depends_on: [db]
volumes: {data: {}, files: {}}
`

// composeUser runs the commands of one project.
type composeUser struct {
	*testing.T
	dir string
}

func (u composeUser) command(args ...string) *exec.Cmd {
	path, err := filepath.Abs(e2e.Binary)
	e2e.NoError(u.T, err)
	cmd := exec.CommandContext(u.Context(), path, append([]string{"compose"}, args...)...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = u.dir, strings.NewReader("input\n"), u.Output()
	return cmd
}

// try returns the standard output, followed by any exit status. The words of line precede args.
func (u composeUser) try(line string, args ...string) string {
	out, err := u.command(append(strings.Fields(line), args...)...).Output()
	if err != nil {
		out = fmt.Append(out, err)
	}
	return string(out)
}

func (u composeUser) expect(want, line string, args ...string) {
	u.Helper()
	if got := u.try(line, args...); got != want {
		u.Fatalf("%s %q: got %q, want %q", line, args, got, want)
	}
}

func (u composeUser) await(want, line string) {
	u.Helper()
	e2e.Await(u.T, fmt.Sprintf("%s to print %q", line, want), func() bool { return u.try(line) == want })
}

func TestComposeEverydayCommands_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	u := composeUser{t, t.TempDir()}
	e2e.NoError(t, os.WriteFile(filepath.Join(u.dir, "compose.yaml"), []byte(commandsFile), 0o644))

	u.expect("", "run --rm db", "cat >/data/note")
	u.expect("input\nfile flag\nexit status 3", "run --rm -e B=flag web sh -c",
		"until wget -qO- http://db/note; do sleep 0.1; done; echo $A $B; echo kept >/files/f; exit 3")
	u.expect("input\n", "run --rm db", "cat /data/note")
	u.expect("db | start\ndb | start\n", "logs db")
	u.expect("db\n", "ps -a --services")

	e2e.NoError(t, u.command("up", "-d").Run())
	u.expect("db\nweb\nweb\n", "ps --status running --format {{.Service}}")
	u.await("web-1 | two\nweb-2 | two\n", "logs --tail 1 web")
	u.await("shop\n", "ls -q")
	u.expect("", "exec --index 2 web sh -c", "echo ann:x:7:8::/home:/bin/sh >/etc/passwd")
	u.expect("7\nkept\ninput\nexit status 4", "exec --index 2 -u ann -w /files web sh -c", "busybox id -u; cat f -; exit 4")
	u.expect("", "cp db:/data copy")
	u.expect("", "cp copy/. web:/tmp")
	u.expect("input\n", "exec --index 2 web cat /tmp/note")
	u.expect("exit status 1", "cp db:/missing .")

	u.expect("", "exec db sh -c", "echo own >/own")
	u.expect("", "stop -t 0")
	u.expect("", "ps -q")
	u.expect("", "run --rm db", "echo more >>/data/note")
	u.expect("", "start web")
	before := u.try("ps -q db")
	u.expect("", "restart db")
	if u.try("ps -q db") == before {
		t.Error("restart has kept the container")
	}
	u.expect("input\nmore\n", "exec db cat /data/note")
	u.expect("own\n", "exec db cat /own")
	u.expect("input\n", "exec --index 2 web cat /tmp/note")
	u.expect("no changes\n", "up --dry-run")

	// The container polls for its first session. If it misses a very short one, it keeps waiting for two minutes.
	client := u.command("run", "--no-deps", "web", "sh", "-c",
		"until busybox grep -qs muster-attached /proc/*/comm; do sleep 0.1; done; echo; sleep 9999")
	out, err := client.StdoutPipe()
	e2e.NoError(t, err)
	e2e.NoError(t, client.Start())
	_, err = out.Read(make([]byte, 1))
	e2e.NoError(t, err)
	e2e.NoError(t, client.Process.Kill())
	_ = client.Wait() // it has been killed
	u.await("web\n", "ps -a --status exited --services")
	u.expect("", "down -t 0 web")
	u.expect("db\n", "ps -a --services")
}

const oneOffFile = `
name: shop
services:
  web: {image: box, init: true, command: [sleep, "9999"], volumes: ["./conf:/conf:ro", "./src:/src"]}
`

func TestComposeRunAndUpDoNotDisturbEachOther_Long(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	e2e.StartComposeCluster(t)
	u := composeUser{t, t.TempDir()}
	defer u.try("down -t 0")
	write := func(name, text string) { e2e.NoError(t, os.WriteFile(filepath.Join(u.dir, name), []byte(text), 0o644)) }
	e2e.NoError(t, os.Mkdir(filepath.Join(u.dir, "src"), 0o755))
	write("compose.yaml", oneOffFile)
	write("conf", "1")
	write("src/f", "a")
	e2e.NoError(t, u.command("up", "-d").Run())
	u.expect("1a", "exec web cat /conf /src/f")

	u.expect("", "stop")
	write("src/f", "b")
	u.expect("b", "run web cat /src/f")
	u.expect("", "start")
	write("conf", "2")
	u.expect("2", "run web cat /conf")
	u.expect("1b", "exec web cat /conf /src/f")
	e2e.NoError(t, u.command("up", "-d").Run())
	u.await("2", "exec web cat /conf")

	detached := u.try("run -d web")
	write("conf", "3")
	write("src/f", "c")
	if u.command("up").Run() == nil {
		t.Error("up has succeeded, although the one-off container keeps it from copying the local change")
	}
	u.expect("2b", "exec web cat /conf /src/f")
	write("src/f", "b")
	e2e.NoError(t, u.command("up").Run())
	u.expect("3b", "exec web cat /conf /src/f")
	if running := u.try("ps -a -q --status running"); !strings.Contains(running, detached) {
		t.Errorf("the one-off container %q is not among %q", detached, running)
	}
}
