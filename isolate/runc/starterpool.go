package runc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/lib/crash"
	"muster/isolate/runc/state"
)

// starterIdleTimeout is how long an idle starter process is kept for reuse. A starter uses up to 18 MB of memory, but
// reusing it saves a fifth of the CPU time of a container start.
const starterIdleTimeout = 5 * time.Second

// maxReport is an upper bound on the size of a starter's report, in bytes.
const maxReport = 64 << 10

// starter is a process that starts containers, one at a time. When its socket is closed, it finishes the current start
// and exits.
type starter struct {
	pid    int
	conn   *net.UnixConn
	used   time.Time
	buffer []byte // receives each report
}

// starterEnv minimizes a starter's memory usage. Only one thread runs Go code, and garbage is collected only at the
// memory limit.
var starterEnv = append([]string{"GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=16MiB"}, crash.Environment()...)

// start asks a starter process to start the container in dir, and returns the starter's report. Canceling ctx does not
// abort the start. If the argument stays is true, the starter itself becomes the container's shim. Otherwise the
// starter spawns a separate shim process.
func (p *program) start(ctx context.Context, dir state.Dir, private state.Private, stays bool) (state.Report, error) {
	lock, err := dir.Lock()
	if err != nil {
		return state.Report{}, err
	}
	defer lock.Close()
	files := []int{int(lock.Fd())}
	secrets, err := private.Memfd()
	if err != nil {
		return state.Report{}, err
	}
	if secrets != nil {
		defer secrets.Close()
		files = append(files, int(secrets.Fd()))
	}
	for {
		s, err := p.acquireStarter(dir, stays)
		if err != nil {
			return state.Report{}, fmt.Errorf("start shim: %w", err)
		}
		report, err := s.start(ctx, dir, files)
		if err == nil && !stays {
			p.releaseStarter(dir, s)
			return report, nil
		}
		s.conn.Close()
		if err == nil || ctx.Err() != nil {
			return report, err
		}
		p.reap(dir)
		unread := errors.Is(err, unix.EPIPE) || errors.Is(err, unix.ECONNRESET)
		// Retry only if an idle starter was reused and never read the request. Such a starter was killed while it was
		// idle.
		if s.used.IsZero() || !unread {
			return state.Report{}, fmt.Errorf("the shim exited before its container started: %s", lastLogLine(dir))
		}
	}
}

// start sends a container's directory to the starter, and returns its report. The files are the container's lock and,
// if it has any, its secrets.
func (s *starter) start(ctx context.Context, dir state.Dir, files []int) (report state.Report, err error) {
	if _, _, err := s.conn.WriteMsgUnix([]byte(dir), unix.UnixRights(files...), nil); err != nil {
		return report, err
	}
	crash.At(crash.ShimStarted)
	stop := context.AfterFunc(ctx, func() { s.conn.Close() })
	defer stop()
	n, err := s.conn.Read(s.buffer)
	if ctx.Err() != nil {
		return report, context.Cause(ctx)
	}
	if err == nil {
		err = json.Unmarshal(s.buffer[:n], &report)
	}
	return report, err
}

// acquireStarter returns the most recently used idle starter process. It launches a new starter if none is idle, or if
// the starter is to stay on as the container's shim.
func (p *program) acquireStarter(dir state.Dir, stays bool) (*starter, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var s *starter
	if last := len(p.idle) - 1; last >= 0 && !stays {
		s, p.idle = p.idle[last], p.idle[:last]
	} else {
		var err error
		if s, err = p.launch(dir, stays); err != nil {
			return nil, err
		}
	}
	p.busy[dir] = s.pid // the directory is busy until the start has finished
	return s, nil
}

// launch starts a new starter process, whose output goes to dir.Log.
func (p *program) launch(dir state.Dir, stays bool) (*starter, error) {
	if err := p.load(); err != nil {
		return nil, fmt.Errorf("load the shim: %w", err)
	}
	args := []string{state.Name, "start"}
	if stays {
		args = append(args, string(dir))
	}
	null, err := os.Open(os.DevNull)
	if err != nil {
		return nil, err
	}
	defer null.Close()
	log, err := os.OpenFile(dir.Log(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "starter"), os.NewFile(uintptr(pair[1]), "driver")
	defer ours.Close()
	defer theirs.Close()
	conn, err := net.FileConn(ours)
	if err != nil {
		return nil, err
	}
	// Use syscall.ForkExec, because an os.Process would hold a file descriptor until the process is waited for. Refer
	// to the binary by the descriptor number that it will have in the child. Any other number could be overwritten
	// while the child rearranges its descriptors.
	pid, err := syscall.ForkExec("/proc/self/fd/4", args, &syscall.ProcAttr{
		Dir:   "/",
		Env:   starterEnv,
		Files: []uintptr{null.Fd(), log.Fd(), log.Fd(), theirs.Fd(), p.file.Fd()},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &starter{pid: pid, conn: conn.(*net.UnixConn), buffer: make([]byte, maxReport)}, nil
}

// releaseStarter returns a starter to the idle pool.
func (p *program) releaseStarter(dir state.Dir, s *starter) {
	s.used = time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.busy, dir)
	p.idle = append(p.idle, s)
	if p.idleTimer == nil {
		p.idleTimer = time.AfterFunc(starterIdleTimeout, func() { p.stopIdleStarters(time.Now().Add(-starterIdleTimeout)) })
	}
}

// stopIdleStarters stops the starter processes that have not been used since the given time. It restarts the idle timer
// if any idle starters remain.
func (p *program) stopIdleStarters(before time.Time) {
	p.stopMu.Lock()
	defer p.stopMu.Unlock()
	p.mu.Lock()
	n := 0 // p.idle is sorted by last use, oldest first
	for n < len(p.idle) && !p.idle[n].used.After(before) {
		n++
	}
	ended := p.idle[:n:n]
	p.idle = p.idle[n:]
	switch {
	case p.idleTimer == nil:
	case len(p.idle) > 0:
		p.idleTimer.Reset(p.idle[0].used.Sub(before))
	default:
		p.idleTimer.Stop()
		p.idleTimer = nil
	}
	p.mu.Unlock()
	for _, s := range ended {
		s.conn.Close()
		wait(s.pid)
	}
}

// reap waits for a container's shim, which must be about to exit, and reaps it. It does nothing if the shim is not a
// child of this daemon. The shim's PID cannot have been reused, because no other code reaps these children.
func (p *program) reap(dir state.Dir) {
	p.mu.Lock()
	pid, ours := p.busy[dir]
	delete(p.busy, dir)
	p.mu.Unlock()
	if ours {
		wait(pid)
	}
}

// reapInherited reaps the first process and the shim of an exited container, if they have become children of this
// process. That happens when the daemon runs as PID 1 of a container and the starter that created them has exited,
// because orphans are reparented to PID 1.
//
// A starter that has become a keeper also remains a child across an upgrade, which keeps the daemon's PID.
func reapInherited(dir state.Dir, task *state.Task) {
	adopts := os.Getpid() == 1
	if !adopts && (task == nil || task.Debug || !task.NeedsStarter()) {
		return
	}
	for _, pid := range dir.Processes() {
		if adopts || isKeeper(pid) { // another child may have reused the PID
			// Wait4 fails if the starter is still alive, in which case the starter reaps the process.
			_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil)
		}
	}
}

func isKeeper(pid int) bool {
	name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return err == nil && string(name) == state.Name+"\n"
}

func wait(pid int) {
	for {
		if _, err := unix.Wait4(pid, nil, 0, nil); !errors.Is(err, unix.EINTR) {
			return
		}
	}
}

// close stops the idle starter processes. A busy starter exits after it has finished its current start.
func (p *program) close() error {
	p.stopIdleStarters(time.Now())
	return p.file.Close()
}
