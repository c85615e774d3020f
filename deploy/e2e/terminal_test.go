package e2e

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"

	"muster/node/client"
	"muster/offers/mesos"
)

// typist simulates a user who runs muster in a terminal.
type typist struct {
	t    *testing.T
	cmd  *exec.Cmd
	keys *os.File // master side of the pseudo-terminal
	done chan struct{}

	mu    sync.Mutex
	shown bytes.Buffer
}

// runInTerminal runs muster in a terminal of the given size.
func runInTerminal(t *testing.T, rows, columns uint16, args ...string) *typist {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	must(unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(keys.Fd()), unix.TIOCGPTN)
	must(err)
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	defer tty.Close()
	p := &typist{t: t, cmd: exec.Command(binary, args...), keys: keys, done: make(chan struct{})}
	p.resize(rows, columns)
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = tty, tty, tty
	p.cmd.Env = append(os.Environ(), "TERM=vt102")
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(p.cmd.Start())
	go func() {
		defer close(p.done)
		_, _ = io.Copy(p, keys) // until the last process closes the terminal
	}()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait() // the exit method may have called Wait already
		<-p.done
		keys.Close()
	})
	return p
}

func (p *typist) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shown.Write(b)
}

func (p *typist) screen() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shown.String()
}

func (p *typist) resize(rows, columns uint16) {
	p.t.Helper()
	if err := unix.IoctlSetWinsize(int(p.keys.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: columns}); err != nil {
		p.t.Fatal(err)
	}
}

// sendKeys sends keys and waits until the screen shows want.
func (p *typist) sendKeys(keys, want string) {
	p.t.Helper()
	if _, err := p.keys.WriteString(keys); err != nil {
		p.t.Fatal(err)
	}
	p.awaitScreen(want)
}

func (p *typist) awaitScreen(want string) {
	p.t.Helper()
	await(p.t, fmt.Sprintf("%q on a screen", want), func() bool { return strings.Contains(p.screen(), want) })
}

// exit waits for the program to exit and returns its exit code.
func (p *typist) exit() int {
	p.t.Helper()
	await(p.t, strings.Join(p.cmd.Args, " "), func() bool {
		select {
		case <-p.done:
			return true
		default:
			return false
		}
	})
	_ = p.cmd.Wait() // the exit code is returned below
	return p.cmd.ProcessState.ExitCode()
}

// TestTerminals tests interactive sessions, both with a shell started inside a task and with a task that has a TTY.
func TestTerminals(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	d := c.settled()
	f := subscribe(t, d, client.Protobuf, nil)
	o := f.offer(d.IP)
	plain := task(o, "plain", "exec sleep 1000")
	shell := task(o, "shell", "exec sh")
	shell.Container = &mesos.ContainerInfo{Type: mesos.ContainerInfo_MESOS.Enum(), TtyInfo: &mesos.TTYInfo{WindowSize: &mesos.TTYInfo_WindowSize{
		Rows: proto.Uint32(10), Columns: proto.Uint32(20)}}}
	if err := f.session.Accept(t.Context(), 0, []*mesos.OfferID{o.GetId()}, client.Launch(plain, shell)); err != nil {
		t.Fatal(err)
	}
	f.in(mesos.TaskState_TASK_RUNNING, "plain", "shell")
	api := []string{"--api", c.other(d).API()}
	in := func(args ...string) *typist { return runInTerminal(t, 30, 90, append(args, api...)...) }

	t.Run("exec", func(t *testing.T) {
		p := runInTerminal(t, 30, 90, append(append([]string{"exec"}, api...), "-it", "plain", "--", "sh")...)
		p.sendKeys("stty size; echo on $TERM.\n", "30 90\r\non vt102.")
		p.resize(41, 77)
		// Keys may reach the shell before the resize signal does, so poll the terminal size.
		p.sendKeys("until stty size | grep -q '41 77'; do sleep .05; done; echo re''sized\n", "resized")
		p.sendKeys("sleep 4322; echo after\n", "sleep 4322")
		await(t, "the command to start before Ctrl-C is sent", func() bool { return running("4322") })
		p.sendKeys("\x03", "^C")
		await(t, "the interrupted command to exit", func() bool { return !running("4322") })
		p.sendKeys("exit 7\n", "exit 7")
		if code := p.exit(); code != 7 {
			t.Errorf("got exit code %d, want 7; screen: %q", code, p.screen())
		}
	})
	t.Run("a client that vanishes", func(t *testing.T) {
		p := runInTerminal(t, 30, 90, append(append([]string{"exec"}, api...), "-it", "plain", "--", "sh", "-c", "sleep 4323 & exec sleep 4324")...)
		await(t, "the command's child processes to start", func() bool { return running("4323") && running("4324") })
		if err := p.cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		await(t, "the command's child processes to exit", func() bool { return !running("4323") && !running("4324") })
	})
	t.Run("attach", func(t *testing.T) {
		p := in("attach", "-it", "shell")
		p.sendKeys("stty size\n", "30 90")
		if other := in("attach", "-it", "shell"); other.exit() == 0 || !strings.Contains(other.screen(), "input is taken") {
			t.Errorf("a second writer was not rejected: %s", other.screen())
		}
		watches := begin(t, append([]string{"attach", "shell"}, api...)...)
		await(t, "the typed input to reach another client", func() bool {
			p.sendKeys("echo bo''th\n", "both")
			return strings.Contains(watches.out.String(), "both")
		})
		p.sendKeys("kept=1$kept; echo kept is $kept.\n", "kept is 1.")
		p.sendKeys("\x10\x11", "detached from shell")
		if code := p.exit(); code != 0 {
			t.Errorf("got exit code %d, want 0; screen: %q", code, p.screen())
		}
		p = in("attach", "-it", "shell")
		p.sendKeys("kept=1$kept; echo kept is $kept.\n", "kept is 11.")
		p.sendKeys("exit 5\n", "exit 5")
		if code := p.exit(); code != 5 {
			t.Errorf("got exit code %d, want 5; screen: %q", code, p.screen())
		}
		if code := watches.exit(); code != 5 {
			t.Errorf("the read-only session exited with %d, want 5: %s", code, watches.err.String())
		}
	})
	t.Run("attach is refused", func(t *testing.T) {
		for _, bad := range []struct {
			args []string
			says string
		}{
			{[]string{"attach", "plain"}, "to follow its output"},
			{[]string{"attach", "nobody"}, `no task "nobody" is known`},
			{[]string{"attach", "-t", "plain"}, "-t requires -i"},
			{[]string{"attach", "--detach-keys", "meta-x", "-it", "plain"}, "detach-keys"},
		} {
			if _, err := command(append(bad.args, api...)...); err == nil || !strings.Contains(err.Error(), bad.says) {
				t.Errorf("%v: %v", bad.args, err)
			}
		}
	})
}
