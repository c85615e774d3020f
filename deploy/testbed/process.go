package testbed

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"muster/deploy/testbed/hosts"
)

// Process is a background process, such as a daemon. A nil Process is one that was never started.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited
	err  error         // the result of cmd.Wait, once done is closed
}

// StartProcess starts cmd in the network of a host, or of this machine if host is nil. It appends the output to a log
// file.
func StartProcess(host *hosts.Host, cmd *exec.Cmd, logFile string) (*Process, error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setpgid = true // Ctrl-C must reach only the parent
	if err := host.Do(cmd.Start); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, done: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// PID returns the process ID, even after the process has exited.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Running reports whether the process has started and not yet exited.
func (p *Process) Running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal sends the process a signal.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

func (p *Process) signalIfRunning(s os.Signal) {
	if p.Running() {
		_ = p.Signal(s) // it may have exited since
	}
}

// WaitForExit waits until the process is not running.
func (p *Process) WaitForExit(ctx context.Context) error {
	if p == nil {
		return nil
	}
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(2 * Timeout):
		return fmt.Errorf("%v did not exit", p.cmd)
	}
}

// Wait waits until the process exits. It returns an error unless the exit status is 0.
func (p *Process) Wait() error {
	if err := p.WaitForExit(context.Background()); err != nil {
		return err
	}
	return p.err
}

// Kill simulates a crash by sending SIGKILL, and waits for the process to exit.
func (p *Process) Kill() {
	if p != nil {
		p.signalIfRunning(syscall.SIGKILL)
		<-p.done
	}
}

// Stop sends SIGTERM, like a service manager, and waits for the process to exit. If that times out, it kills the process
// and returns an error.
func (p *Process) Stop() error {
	p.signalIfRunning(syscall.SIGTERM)
	defer p.Kill()
	return p.WaitForExit(context.Background())
}

// Output runs cmd in the network of a host, or of this machine if host is nil, and returns its standard output. An error
// includes its standard error. The command is killed when ctx is done.
func Output(ctx context.Context, host *hosts.Host, cmd *exec.Cmd) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := host.Do(cmd.Start); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = cmd.Process.Kill() })() // it may have exited
	if err := cmd.Wait(); err != nil {
		return stdout.Bytes(), fmt.Errorf("%w: %s", errors.Join(err, context.Cause(ctx)), bytes.TrimSpace(stderr.Bytes()))
	}
	return stdout.Bytes(), nil
}

// CommandLine returns the command line of a /proc/PID directory, or "" if the process has exited.
func CommandLine(process string) string {
	text, _ := os.ReadFile(filepath.Join(process, "cmdline"))
	return strings.TrimSpace(strings.ReplaceAll(string(text), "\x00", " "))
}
