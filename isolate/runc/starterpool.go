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

	"muster/isolate/crash"
	"muster/isolate/runc/state"
)

// idleTime is how long a starter waits for another container. It takes up to 18 MB, and
// saves a fifth of the CPU time of a container.
const idleTime = 5 * time.Second

// maxReport is more than a starter has to say.
const maxReport = 64 << 10

// starter is a process that starts containers, one at a time. It ends when its socket is closed,
// and after the start that it is at.
type starter struct {
	pid  int
	conn *net.UnixConn
	used time.Time
}

// environment keeps a starter small: one thread runs Go code, and garbage is
// collected when there are some megabytes of it.
var environment = append([]string{"GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=16MiB"}, crash.Environment()...)

// start has dir's container started and returns what became of that. The start goes on if ctx
// ends first. The container's shim is the starter itself if it stays, else a process of the starter's.
func (p *program) start(ctx context.Context, dir state.Dir, stays bool) (state.Report, error) {
	lock, err := dir.Lock()
	if err != nil {
		return state.Report{}, err
	}
	defer lock.Close()
	for {
		s, err := p.starter(dir, stays)
		if err != nil {
			return state.Report{}, fmt.Errorf("start shim: %w", err)
		}
		report, err := s.start(ctx, dir, lock)
		if err == nil && !stays {
			p.rest(dir, s)
			return report, nil
		}
		s.conn.Close()
		if err == nil || ctx.Err() != nil {
			return report, err
		}
		p.reap(dir)
		unread := errors.Is(err, unix.EPIPE) || errors.Is(err, unix.ECONNRESET)
		if s.used.IsZero() || !unread { // else somebody killed it while it rested
			return state.Report{}, fmt.Errorf("the shim ended before its container began: %s", lastLine(dir))
		}
	}
}

// start hands a container to the starter and returns its answer.
func (s *starter) start(ctx context.Context, dir state.Dir, lock *os.File) (report state.Report, err error) {
	if _, _, err := s.conn.WriteMsgUnix([]byte(dir), unix.UnixRights(int(lock.Fd())), nil); err != nil {
		return report, err
	}
	crash.At(crash.ShimStarted)
	stop := context.AfterFunc(ctx, func() { s.conn.Close() })
	defer stop()
	body := make([]byte, maxReport)
	n, err := s.conn.Read(body)
	if ctx.Err() != nil {
		return report, context.Cause(ctx)
	}
	if err == nil {
		err = json.Unmarshal(body[:n], &report)
	}
	return report, err
}

// starter returns the one that has worked last, or a new one if none rests or it is to stay.
func (p *program) starter(dir state.Dir, stays bool) (*starter, error) {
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
	p.busy[dir] = s.pid // as long as it is at it
	return s, nil
}

// launch starts a starter, whose own output goes to the log of dir.
func (p *program) launch(dir state.Dir, stays bool) (*starter, error) {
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
	// syscall.ForkExec: an os.Process would keep a descriptor and want to be waited for.
	// The program is named by its number in the child: any other number may be
	// taken while the child puts its files in order.
	pid, err := syscall.ForkExec("/proc/self/fd/4", args, &syscall.ProcAttr{
		Dir:   "/",
		Env:   environment,
		Files: []uintptr{null.Fd(), log.Fd(), log.Fd(), theirs.Fd(), p.file.Fd()},
		Sys:   &syscall.SysProcAttr{Setsid: true},
	})
	if err != nil {
		conn.Close()
		return nil, err
	}
	return &starter{pid: pid, conn: conn.(*net.UnixConn)}, nil
}

// rest keeps a starter for the next container, for a while.
func (p *program) rest(dir state.Dir, s *starter) {
	s.used = time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.busy, dir)
	p.idle = append(p.idle, s)
	if p.retire == nil {
		p.retire = time.AfterFunc(idleTime, func() { p.end(time.Now().Add(-idleTime)) })
	}
}

// end ends the starters that have been idle since before a time, and comes back for the others.
func (p *program) end(before time.Time) {
	p.mu.Lock()
	n := 0 // the first have rested longest
	for n < len(p.idle) && !p.idle[n].used.After(before) {
		n++
	}
	ended := p.idle[:n:n]
	p.idle = p.idle[n:]
	switch {
	case p.retire == nil:
	case len(p.idle) > 0:
		p.retire.Reset(p.idle[0].used.Sub(before))
	default:
		p.retire.Stop()
		p.retire = nil
	}
	p.mu.Unlock()
	for _, s := range ended {
		s.conn.Close()
		wait(s.pid)
	}
}

// reap waits for the end of dir's shim, which must be near, and takes it out of the process
// table, unless it was an earlier daemon's or a starter's. Nobody else does: its PID is its own
// until then.
func (p *program) reap(dir state.Dir) {
	p.mu.Lock()
	pid, ours := p.busy[dir]
	delete(p.busy, dir)
	p.mu.Unlock()
	if ours {
		wait(pid)
	}
}

// reapInherited takes the first process of a container that has ended, and its shim, out of the
// process table. Their parent, a starter, may have ended before them: then they are children of
// the machine's first process, which is the daemon in a container of its own.
func reapInherited(dir state.Dir) {
	if os.Getpid() != 1 {
		return
	}
	for _, pid := range dir.Processes() {
		_, _ = unix.Wait4(pid, nil, unix.WNOHANG, nil) // not ours: a starter is there, and does it
	}
}

func wait(pid int) {
	for {
		if _, err := unix.Wait4(pid, nil, 0, nil); !errors.Is(err, unix.EINTR) {
			return
		}
	}
}

// close ends the idle starters. Those that are at work end after it.
func (p *program) close() error {
	p.end(time.Now())
	return p.file.Close()
}
