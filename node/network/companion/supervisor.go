package companion

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/network/companion/status"
)

// Minimum and maximum delay before a companion process is restarted. The delay doubles after each failure. It is reset
// once a process has run for longer than the maximum delay.
const (
	minRestartDelay = 20 * time.Millisecond
	maxRestartDelay = 10 * time.Second
)

// Config describes a companion process. Defaults are shown in brackets.
type Config struct {
	Dir    string      // holds the control socket, the log (NAME.log) and the binary; must exist
	Name   string      // names the process and its files, such as muster-net; at most 15 bytes
	Binary io.ReaderAt // a Go executable [the daemon's own]
	Args   []string    // the arguments after the program name
	Env    []string    // the whole environment

	// Detach moves a new process out of the daemon's cgroups, so that a service manager does not kill it together with
	// the daemon. It is optional.
	Detach func(pid int) error
	Log    *slog.Logger // [discard]
}

// Supervisor keeps one companion process running.
type Supervisor struct {
	cfg Config

	mu     sync.Mutex
	status Status
}

// New returns a Supervisor. It starts nothing until Run is called.
func New(cfg Config) *Supervisor {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	return &Supervisor{cfg: cfg}
}

// Status returns the current state of the process.
func (s *Supervisor) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

func (s *Supervisor) updateStatus(update func(*Status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	update(&s.status)
}

// Run keeps the process running until ctx is done, and then leaves it running. It logs failures, retries, and always
// returns nil.
func (s *Supervisor) Run(ctx context.Context) error {
	var logged string
	retry := backoff.Backoff{Min: minRestartDelay, Max: maxRestartDelay}
	for {
		started := time.Now()
		err := s.superviseOnce(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if time.Since(started) > maxRestartDelay {
			retry.Reset()
			logged = ""
		}
		s.updateStatus(func(status *Status) { status.Error = err.Error() })
		if err.Error() != logged {
			logged = err.Error()
			s.cfg.Log.Warn("network process failed; restarting it", "process", s.cfg.Name, "err", err)
		}
		if !backoff.Sleep(ctx, retry.Next()) {
			return nil
		}
	}
}

// superviseOnce starts the process, or connects to it if it is already running, and waits for it to exit. It always
// returns an error.
func (s *Supervisor) superviseOnce(ctx context.Context) error {
	version, err := s.version()
	if err != nil {
		return err
	}
	c, err := connect(ctx, s.cfg.Dir, s.cfg.Name)
	if err != nil && !errors.Is(err, errNotRunning) {
		return err
	}
	s.updateStatus(func(status *Status) {
		status.Starting = c == nil || c.version != version
		if status.Running, status.PID = c != nil, 0; c != nil {
			status.PID = c.pid
		}
	})
	if c == nil || c.version != version {
		if c != nil {
			c.conn.Close()
		}
		if c, err = s.start(ctx, version); err != nil {
			return fmt.Errorf("start %s: %w", s.cfg.Name, err)
		}
	}
	defer c.conn.Close()
	s.updateStatus(func(status *Status) { *status = Status{Running: true, PID: c.pid, Restarts: status.Restarts} })
	if err := c.awaitExit(ctx, 0); err != nil {
		return err
	}
	s.updateStatus(func(status *Status) { *status = Status{Restarts: status.Restarts + 1} })
	return fmt.Errorf("%s exited; see %s", s.cfg.Name, s.logPath())
}

// Status describes a companion process.
type Status = status.Status
