package companion

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const testName = "test-companion"

// TestMain lets the test binary run as a supervised companion process, which sends a greeting to each TCP client.
func TestMain(m *testing.M) {
	if os.Args[0] != testName {
		os.Exit(m.Run())
	}
	if err := serveGreeting(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func serveGreeting(dir, greeting string) error {
	ctx, p, err := Attach(context.Background(), dir, testName)
	if err != nil {
		return err
	}
	if greeting == "" {
		return errors.New("the greeting is empty")
	}
	l, err := p.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	err = os.WriteFile(filepath.Join(dir, "address"), []byte(l.Addr().String()), 0o600)
	if err := errors.Join(err, p.Ready()); err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { l.Close() })
	for {
		conn, err := l.Accept()
		if err != nil {
			return nil
		}
		fmt.Fprint(conn, greeting)
		conn.Close()
	}
}

// testDir returns a directory whose path is too long for a socket address.
func testDir(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), strings.Repeat("d", 110))
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := Stop(context.Background(), dir, testName); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// supervise runs a Supervisor until the returned function is called or the test ends.
func supervise(t *testing.T, dir, greeting string, binary io.ReaderAt) (*Supervisor, func()) {
	env := []string{"GORACE=atexit_sleep_ms=0"}
	s := New(Config{Dir: dir, Name: testName, Binary: binary, Args: []string{dir, greeting}, Env: env})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(ctx) })
	stop := func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return s, stop
}

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func awaitNewProcess(t *testing.T, s *Supervisor, old int) (pid int) {
	t.Helper()
	eventually(t, "a new process runs", func() bool { pid = s.Status().PID; return pid != 0 && pid != old })
	return pid
}

func awaitGone(t *testing.T, pid int) {
	t.Helper()
	eventually(t, "the process has exited", func() bool { return errors.Is(unix.Kill(pid, 0), unix.ESRCH) })
}

func address(t *testing.T, dir string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, "address"))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func greeting(t *testing.T, address string) string {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	data, err := io.ReadAll(conn)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestProcessIsAdoptedRestartedAndStopped(t *testing.T) {
	binary, err := os.Open(ownBinary)
	if err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	dir := testDir(t)
	s, stop := supervise(t, dir, "hello", binary)
	first := awaitNewProcess(t, s, 0)
	stop()

	s, stop = supervise(t, dir, "hello", binary)
	if pid := awaitNewProcess(t, s, 0); pid != first {
		t.Fatalf("process %d was started instead of adopting %d", pid, first)
	}
	if err := unix.Kill(first, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	second := awaitNewProcess(t, s, first)
	if got := greeting(t, address(t, dir)); got != "hello" || s.Status().Restarts != 1 {
		t.Errorf("after the restart: greeting %q, status %+v", got, s.Status())
	}
	stop()
	if err := Stop(t.Context(), dir, testName); err != nil {
		t.Fatal(err)
	}
	awaitGone(t, second)
}

func TestReplacementRejectsNoConnection(t *testing.T) {
	dir := testDir(t)
	s, stop := supervise(t, dir, "old", nil)
	old := awaitNewProcess(t, s, 0)
	stop()
	at := address(t, dir)
	supervise(t, dir, "new", nil)
	eventually(t, "the new process responds", func() bool { return greeting(t, at) == "new" })
	awaitGone(t, old)
	if got := greeting(t, at); got != "new" {
		t.Errorf("got greeting %q", got)
	}
}

func TestStatusReportsUnfinishedReplacement(t *testing.T) {
	dir := testDir(t)
	s, stop := supervise(t, dir, "old", nil)
	old := awaitNewProcess(t, s, 0)
	stop()
	lock, err := lockStartup(t.Context(), dir, testName) // blocks the new process
	if err != nil {
		t.Fatal(err)
	}
	s, _ = supervise(t, dir, "new", nil)
	awaitNewProcess(t, s, 0)
	during := s.Status()
	lock.Close()
	awaitNewProcess(t, s, old)
	if after := s.Status(); !during.Starting || after.Starting {
		t.Errorf("got %+v during the replacement, and %+v after it", during, after)
	}
}

func TestFailedReplacementLeavesOldProcessRunning(t *testing.T) {
	dir := testDir(t)
	s, stop := supervise(t, dir, "old", nil)
	awaitNewProcess(t, s, 0)
	stop()
	s, _ = supervise(t, dir, "", nil)
	eventually(t, "the status has the reason", func() bool {
		return strings.Contains(s.Status().Error, "the greeting is empty")
	})
	if got := greeting(t, address(t, dir)); got != "old" {
		t.Errorf("got greeting %q", got)
	}
}

func TestProcessExitsWhenItsDirectoryIsDeleted(t *testing.T) {
	dir := testDir(t)
	s, stop := supervise(t, dir, "hello", nil)
	pid := awaitNewProcess(t, s, 0)
	stop()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	awaitGone(t, pid)
}
