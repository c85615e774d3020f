package containers

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"muster/deploy/e2e"
	"muster/node/client"
	"muster/offers/mesos"
)

// `muster exec` enters a task's container, both from the task's node and from another node.
func TestCommandsRunInTasks_Long(t *testing.T) {
	t.Parallel()
	c := e2e.StartCluster(t, 2)
	d := c.AwaitLeader()
	f := e2e.Subscribe(t, d, client.Protobuf, nil)
	f.LaunchAt(d.IP, "host", "echo mine >file; exec sleep 1000")
	f.AwaitState(mesos.TaskState_TASK_RUNNING, "host")
	from := c.OtherNode(d)
	paused := readLater(d, "host", "--", "head", "-c", "20000000", "/dev/zero")
	if out, errs, code := from.Exec("", "host", "--", "/bin/sh", "-c", "cat file; echo $MESOS_TASK_ID; tr '\\0' ' ' </proc/*/cmdline >/dev/null; pgrep -c sleep; echo bad >&2; exit 3"); out != "mine\nhost\n1\n" || !strings.Contains(errs, "bad") || code != 3 {
		t.Errorf("muster exec returned unexpected results: stdout %q, stderr %q, exit code %d", out, errs, code)
	}
	if out, errs, code := from.Exec("unread", "host", "--", "cat"); out != "" || code != 0 {
		t.Errorf("muster exec without -i: got stdout %q, stderr %q, exit code %d; want no output and code 0",
			out, errs, code)
	}
	large := strings.Repeat("0123456789abcdef", 20_000)
	if out, errs, code := d.Exec(large, "-i", "host", "--", "cat"); out != large || code != 0 {
		t.Errorf("muster exec cat echoed %d bytes, want %d (stderr %q, exit code %d)", len(out), len(large), errs, code)
	}
	if _, errs, code := from.Exec("", "host", "--", "/no/such/program"); errs != "muster: exec \"/no/such/program\": no such file or directory\n" || code != 127 {
		t.Errorf("missing program: got %s and exit code %d, want 127", errs, code)
	}
	for _, bad := range []struct {
		args []string
		says string
	}{
		{[]string{"nobody", "--", "true"}, "nobody"},
		{[]string{"-t", "host", "--", "true"}, "to be a terminal"},
	} {
		if _, errs, code := d.Exec("", bad.args...); code == 0 || !strings.Contains(errs, bad.says) {
			t.Errorf("exec %v: %q, code %d", bad.args, errs, code)
		}
	}
	// Run twenty commands concurrently, plus one command whose client disconnects.
	ended := make(chan string, 20)
	for range cap(ended) {
		go func() {
			out, _, _ := d.Exec("", "host", "--", "echo", "hello")
			ended <- out
		}()
	}
	for range cap(ended) {
		if out := <-ended; out != "hello\n" {
			t.Errorf("one of 20 concurrent commands wrote %q, want hello", out)
		}
	}
	gone := exec.Command(e2e.Binary, "task", "exec", "--api", d.API(), "host", "--", "sleep", "4321")
	if err := gone.Start(); err != nil {
		t.Fatal(err)
	}
	e2e.Await(t, "the exec command to start", func() bool { return running("4321") })
	_ = gone.Process.Kill()
	_ = gone.Wait() // the error only reports the kill
	e2e.Await(t, "a command to exit after its client disconnected", func() bool { return !running("4321") })
	if n := <-paused; n != 20_000_000 {
		t.Errorf("a client that paused reading received %d bytes, want 20000000", n)
	}
}

// readLater runs `muster exec` as a slow client. It starts reading the output only after the time that a task waits for
// attached clients has passed. The returned channel delivers the number of bytes read.
func readLater(d *e2e.Node, args ...string) <-chan int64 {
	d.T.Helper()
	c := exec.Command(e2e.Binary, append([]string{"task", "exec", "--api", d.API()}, args...)...)
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		d.T.Fatal(err)
	}
	read := make(chan int64, 1)
	time.AfterFunc(12*time.Second, func() {
		n, _ := io.Copy(io.Discard, out) // an error shows up as a short count
		_ = c.Wait()
		read <- n
	})
	return read
}

// running reports whether this machine has a sleep process with the given number of seconds as its argument.
func running(seconds string) bool {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return false
	}
	for _, e := range entries {
		if line, err := os.ReadFile("/proc/" + e.Name() + "/cmdline"); err == nil && string(line) == "sleep\x00"+seconds+"\x00" {
			return true
		}
	}
	return false
}
