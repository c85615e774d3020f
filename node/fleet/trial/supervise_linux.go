package trial

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

const (
	// reportFD is the descriptor to which the daemon on trial writes its reports.
	reportFD = 3
	// drainTimeout limits the wait for a failed daemon's output, because its children may keep the pipe open.
	drainTimeout = 2 * time.Second
)

// child is a daemon on trial.
type child struct {
	cmd     *exec.Cmd
	exited  chan struct{}
	reports chan report
	drained chan struct{} // closed at the end of the output
	output  outputTail
}

// supervise runs a daemon until it is healthy, exits or times out, and then stops it. It returns nil if the daemon was
// healthy.
func supervise(ctx context.Context, path string, h handover, timeout time.Duration) error {
	runtime.LockOSThread() // Pdeathsig fires when the thread that started the child exits
	defer runtime.UnlockOSThread()
	// Without a handler, log rotation or a closed standard error would kill the supervisor.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGPIPE)
	defer signal.Stop(signals)
	c, err := startChild(path, h)
	if err != nil {
		return fmt.Errorf("failed to start the new daemon: %w", err)
	}
	failure := c.awaitHealth(ctx, timeout)
	afterStep()
	c.stop()
	select {
	case <-c.drained:
	case <-time.After(drainTimeout):
	}
	if output := c.output.String(); failure != nil && output != "" {
		return fmt.Errorf("%w\n%s", failure, output)
	}
	return failure
}

func startChild(path string, h handover) (*child, error) {
	c := &child{exited: make(chan struct{}), reports: make(chan report), drained: make(chan struct{})}
	reports, err := pipeTo(c.readReports)
	if err != nil {
		return nil, err
	}
	defer reports.Close()
	output, err := pipeTo(func(r io.Reader) {
		defer close(c.drained)
		_, _ = io.Copy(&c.output, r) // neither side can fail
	})
	if err != nil {
		return nil, err
	}
	defer output.Close()
	c.cmd = &exec.Cmd{
		Path: path, Args: os.Args, Env: h.environment(), Stdout: output, Stderr: output, ExtraFiles: []*os.File{reports},
		// The process group keeps Ctrl-C from looking like a failure of the change.
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL},
	}
	if err := c.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(c.exited)
		_ = c.cmd.Wait() // the result is in ProcessState
	}()
	return c, nil
}

// pipeTo returns the write end of a pipe, and calls read with the other end in the background.
func pipeTo(read func(io.Reader)) (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	go func() {
		defer r.Close()
		read(r)
	}()
	return w, nil
}

func (c *child) readReports(from io.Reader) {
	for decoder := json.NewDecoder(from); ; {
		var r report
		if decoder.Decode(&r) != nil {
			return // the trial fails without further reports
		}
		select {
		case c.reports <- r:
		case <-c.exited:
			return
		}
	}
}

func (c *child) awaitHealth(ctx context.Context, timeout time.Duration) error {
	expired := time.After(timeout)
	problem := "it did not finish starting"
	for healthy := 0; healthy < healthyReports; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-c.exited:
			return errors.New("the new daemon exited: " + c.cmd.ProcessState.String())
		case <-expired:
			return fmt.Errorf("the new daemon was not healthy within %v: %.400s", timeout, problem)
		case r := <-c.reports:
			if r.Final {
				return fmt.Errorf("the new daemon failed: %.400s", r.Problem)
			}
			if r.Healthy {
				healthy, problem = healthy+1, brieflyHealthy
			} else {
				healthy, problem = 0, r.Problem
			}
		}
	}
	return nil
}

// stop returns when the daemon has exited. Shims and network processes have their own sessions, and keep running.
func (c *child) stop() {
	_ = c.cmd.Process.Signal(syscall.SIGTERM) // signals fail only if their target has exited
	select {
	case <-c.exited:
	case <-time.After(stopTimeout):
		_ = c.cmd.Process.Kill()
	}
	_ = syscall.Kill(-c.cmd.Process.Pid, syscall.SIGKILL)
	<-c.exited
}
