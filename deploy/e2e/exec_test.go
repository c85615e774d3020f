package e2e

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"muster/node/client"
	"muster/offers/mesos"
)

// execIn runs `muster exec` and returns its output and exit code.
func (d *daemon) execIn(stdin string, args ...string) (stdout, stderr string, code int) {
	d.t.Helper()
	c := exec.Command(binary, append([]string{"exec", "--api", d.API()}, args...)...)
	var out, err bytes.Buffer
	c.Stdin, c.Stdout, c.Stderr = strings.NewReader(stdin), &out, &err
	begun := time.AfterFunc(testTimeout, func() { _ = c.Process.Kill() })
	defer begun.Stop()
	_ = c.Run() // the exit code is returned below
	return out.String(), err.String(), c.ProcessState.ExitCode()
}

// `muster exec` enters a task's container, both from the task's node and from another node.
func TestCommandsRunInTasks_Long(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	d := c.settled()
	f := subscribe(t, d, client.Protobuf, nil)
	f.launchAt(d.IP, "host", "echo mine >file; exec sleep 1000")
	f.in(mesos.TaskState_TASK_RUNNING, "host")
	from := c.other(d)
	paused := d.readLater("host", "--", "head", "-c", "20000000", "/dev/zero")
	if out, errs, code := from.execIn("", "host", "--", "/bin/sh", "-c", "cat file; echo $MESOS_TASK_ID; tr '\\0' ' ' </proc/*/cmdline >/dev/null; pgrep -c sleep; echo bad >&2; exit 3"); out != "mine\nhost\n1\n" || !strings.Contains(errs, "bad") || code != 3 {
		t.Errorf("muster exec returned unexpected results: stdout %q, stderr %q, exit code %d", out, errs, code)
	}
	if out, errs, code := from.execIn("unread", "host", "--", "cat"); out != "" || code != 0 {
		t.Errorf("muster exec without -i: got stdout %q, stderr %q, exit code %d; want no output and code 0",
			out, errs, code)
	}
	large := strings.Repeat("0123456789abcdef", 20_000)
	if out, errs, code := d.execIn(large, "-i", "host", "--", "cat"); out != large || code != 0 {
		t.Errorf("muster exec cat echoed %d bytes, want %d (stderr %q, exit code %d)", len(out), len(large), errs, code)
	}
	if _, errs, code := from.execIn("", "host", "--", "/no/such/program"); errs != "muster: exec \"/no/such/program\": no such file or directory\n" || code != 127 {
		t.Errorf("missing program: got %s and exit code %d, want 127", errs, code)
	}
	for _, bad := range []struct {
		args []string
		says string
	}{
		{[]string{"nobody", "--", "true"}, "nobody"},
		{[]string{"-t", "host", "--", "true"}, "to be a terminal"},
	} {
		if _, errs, code := d.execIn("", bad.args...); code == 0 || !strings.Contains(errs, bad.says) {
			t.Errorf("exec %v: %q, code %d", bad.args, errs, code)
		}
	}
	// Run twenty commands concurrently, plus one command whose client disconnects.
	ended := make(chan string, 20)
	for range cap(ended) {
		go func() {
			out, _, _ := d.execIn("", "host", "--", "echo", "hello")
			ended <- out
		}()
	}
	for range cap(ended) {
		if out := <-ended; out != "hello\n" {
			t.Errorf("one of 20 concurrent commands wrote %q, want hello", out)
		}
	}
	gone := exec.Command(binary, "exec", "--api", d.API(), "host", "--", "sleep", "4321")
	if err := gone.Start(); err != nil {
		t.Fatal(err)
	}
	await(t, "the exec command to start", func() bool { return running("4321") })
	_ = gone.Process.Kill()
	_ = gone.Wait() // the error only reports the kill
	await(t, "a command to exit after its client disconnected", func() bool { return !running("4321") })
	if n := <-paused; n != 20_000_000 {
		t.Errorf("a client that paused reading received %d bytes, want 20000000", n)
	}
}

// readLater runs `muster exec` as a slow client. It starts reading the output only after the time that a task waits for
// attached clients has passed. The returned channel delivers the number of bytes read.
func (d *daemon) readLater(args ...string) <-chan int64 {
	d.t.Helper()
	c := exec.Command(binary, append([]string{"exec", "--api", d.API()}, args...)...)
	out, err := c.StdoutPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		d.t.Fatal(err)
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
