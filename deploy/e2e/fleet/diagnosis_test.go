package fleet

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"muster/deploy/e2e"
)

// mustPrint fails the test unless the output or the error of a command on the laptop matches a pattern.
func (f *fleet) mustPrint(pattern string, args ...string) {
	f.t.Helper()
	out, err := f.try(args...)
	if err != nil {
		out += strings.Replace(err.Error(), fmt.Sprint(args), "", 1)
	}
	if !regexp.MustCompile(pattern).MatchString(out) {
		f.t.Fatalf("muster %v printed %q, want %s", args, out, pattern)
	}
}

func (f *fleet) diagnoseNodes() {
	f.awaitOutput(`(?s)shop1 is a member.*containers +ok.*agent +ok`, "node", "doctor", "shop1")
	f.mustPrint(`^time=.*\n$`, "node", "logs", "shop1", "--since", "1h", "--tail", "1")
	f.mustPrint(`shell is disabled on node shop1`, "node", "shell", "shop1", "--", "id")
	f.awaitOutput(`admin .*diagnosis/shell.*"id"`, "cluster", "audit")
	f.run("run", "--node", "shop2", "-n", "3", "--shell", "--", `test "$(uname -n)" = shop2`)
	bundle := filepath.Join(f.dir, "bundle.tar.gz")
	f.run("node", "bundle", "hq", "--file", bundle)
	text, err := exec.Command("tar", "-xzOf", bundle).Output()
	e2e.NoError(f.t, err)
	for _, want := range []string{"hq is a member", "level=INFO", "MemTotal", "mesh_port"} {
		if !bytes.Contains(text, []byte(want)) {
			f.t.Errorf("the bundle lacks %q", want)
		}
	}
	if found := regexp.MustCompile(`nodes/hq/.* is missing.*|muster_\w+_[a-z0-9]{52}|PRIVATE KEY`).Find(text); found != nil {
		f.t.Errorf("the bundle contains %s", found)
	}
}

// startForwarding runs a port-forward command on m, and returns its local address.
func startForwarding(m *e2e.Machine, home string, args ...string) (address string, stop func()) {
	m.T.Helper()
	command := m.Command(m.Node.Dir, m.Node.Muster, append([]string{"task", "port-forward"}, args...)...)
	command.Env, command.Stderr = append(os.Environ(), "HOME="+home, "XDG_CONFIG_HOME="+home), os.Stderr
	out, err := command.StdoutPipe()
	e2e.NoError(m.T, errors.Join(err, m.Do(command.Start)))
	_, err = fmt.Fscanf(out, "Forwarding %s", &address)
	e2e.NoError(m.T, err)
	return address, func() { _, _ = command.Process.Kill(), command.Wait() }
}

// awaitTCPEcho sends a megabyte and closes its side of the connection. It expects the same data back.
func awaitTCPEcho(m *e2e.Machine, address string) {
	m.T.Helper()
	sent := bytes.Repeat([]byte("0123456789abcde\x00"), 1<<16)
	_, err := e2e.Retry(m.T, "an echo", func() (any, error) {
		conn, err := m.Node.Dial(m.T.Context(), "tcp", address)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		e2e.NoError(m.T, conn.SetDeadline(time.Now().Add(e2e.Timeout)))
		go func() { _, _ = conn.Write(sent); _ = conn.(*net.TCPConn).CloseWrite() }() // a failure shortens the echo
		got, err := io.ReadAll(conn)
		if !bytes.Equal(got, sent) {
			err = fmt.Errorf("got %d of %d bytes: %v", len(got), len(sent), err)
		}
		return nil, err
	})
	e2e.NoError(m.T, err)
}

func (f *fleet) forwardPorts() {
	f.run("run", "--detach", "--name", "echo", "--node", "shop1", "--network", "muster", "--port", "echo=7000", "--shell",
		"--", "echo started; exec busybox nc -ll -p 7000 -e cat")
	f.mustPrint("echo is not running on shop2", "task", "port-forward", "echo", "7000", "--node", "shop2")
	address, stop := startForwarding(f.laptop, filepath.Join(f.dir, "home"), "echo", "0:echo")
	defer stop()
	awaitTCPEcho(f.laptop, address)
	f.awaitOutput(`admin .*port-forward.* echo\.\S+ port=7000`, "cluster", "audit")
	f.mustPrint("^started\n$", "service", "logs", "echo", "--since", "1h")
	f.mustPrint("^$", "service", "logs", "echo", "--since", "0s")
	f.run("service", "rm", "echo")
}

func (f *fleet) reportFailures() {
	received := &e2e.Terminal{T: f.t}
	l, err := net.Listen("tcp", e2e.InternetGateway+":0")
	e2e.NoError(f.t, err)
	defer l.Close()
	go http.Serve(l, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(received, r.Body) }))
	f.run("cluster", "webhook", "set", "ops", "http://"+l.Addr().String())
	f.run("cluster", "webhook", "test", "ops")

	f.mustPrint("status 3", "run", "--node", "shop2", "--name", "crash", "--shell", "--",
		`seq 9999; printf 'out of \033[2Jpaper\n'; exit 3`)
	f.awaitOutput(`crash\S* +shop2 .*status 3`, "task", "failures")
	shop := f.shops[1]
	shop.StopDaemon()
	f.awaitOutput(`9999\nout of \\x1b\[2Jpaper`, "task", "logs", "crash")
	e2e.Await(f.t, "the webhook", func() bool { return strings.Contains(received.Screen(), "Node shop2 is unresponsive") })
	f.run("cluster", "webhook", "rm", "ops")
	shop.StartDaemon(shop.Args...)
	f.awaitOutput(`task ended.*crash`, "node", "logs", "shop2") // from before the restart
	f.run("run", "--node", "shop2", "--", "true")
}
