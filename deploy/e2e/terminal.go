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
)

// Terminal simulates a user who runs muster in a terminal.
type Terminal struct {
	T    *testing.T
	Cmd  *exec.Cmd
	Keys *os.File // master side of the pseudo-terminal
	done chan struct{}

	mu    sync.Mutex
	shown bytes.Buffer
}

// RunInTerminal runs muster in a terminal of the given size.
func RunInTerminal(t *testing.T, rows, columns uint16, args ...string) *Terminal {
	t.Helper()
	return startInTerminal(t, rows, columns, exec.Command(Binary, args...))
}

func startInTerminal(t *testing.T, rows, columns uint16, cmd *exec.Cmd) *Terminal {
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
	p := &Terminal{T: t, Cmd: cmd, Keys: keys, done: make(chan struct{})}
	p.Resize(rows, columns)
	p.Cmd.Stdin, p.Cmd.Stdout, p.Cmd.Stderr = tty, tty, tty
	p.Cmd.Env = append(cmd.Environ(), "TERM=vt102")
	p.Cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(p.Cmd.Start())
	go func() {
		defer close(p.done)
		_, _ = io.Copy(p, keys) // until the last process closes the terminal
	}()
	t.Cleanup(func() {
		_ = p.Cmd.Process.Kill()
		_ = p.Cmd.Wait() // the test may have waited already
		<-p.done
		keys.Close()
	})
	return p
}

func (p *Terminal) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shown.Write(b)
}

// Screen returns all output so far.
func (p *Terminal) Screen() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.shown.String()
}

// Resize changes the size of the terminal.
func (p *Terminal) Resize(rows, columns uint16) {
	p.T.Helper()
	if err := unix.IoctlSetWinsize(int(p.Keys.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: columns}); err != nil {
		p.T.Fatal(err)
	}
}

// SendKeys sends keys and waits until the screen shows want.
func (p *Terminal) SendKeys(keys, want string) {
	p.T.Helper()
	if _, err := p.Keys.WriteString(keys); err != nil {
		p.T.Fatal(err)
	}
	p.AwaitScreen(want)
}

// AwaitScreen waits until the output contains want.
func (p *Terminal) AwaitScreen(want string) {
	p.T.Helper()
	Await(p.T, fmt.Sprintf("%q on a screen", want), func() bool { return strings.Contains(p.Screen(), want) })
}

// Wait waits for the program to exit and returns its exit code.
func (p *Terminal) Wait() int {
	p.T.Helper()
	Await(p.T, strings.Join(p.Cmd.Args, " "), func() bool {
		select {
		case <-p.done:
			return true
		default:
			return false
		}
	})
	_ = p.Cmd.Wait() // the exit code is returned below
	return p.Cmd.ProcessState.ExitCode()
}
