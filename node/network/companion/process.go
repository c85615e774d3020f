package companion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"
)

// Process is the handle through which a companion process interacts with its Supervisor. It is safe for concurrent use.
type Process struct {
	dir, name   string
	exit        context.CancelFunc
	lock        *os.File // the startup lock; closed by Ready
	predecessor *control // connection to the process being replaced; nil if there is none

	mu        sync.Mutex
	socket    os.FileInfo         // the control socket; nil before Ready
	inherited map[string]*os.File // files received from the previous process and not used yet
	shared    map[string]*os.File // files to pass on to the next process
}

// Attach must be called first in a companion process. dir and name must match the Supervisor's Config.
//
// The returned context is canceled when the process must finish its work and exit. This happens when the process is
// replaced or stopped, when it receives SIGTERM, and when dir is deleted.
func Attach(ctx context.Context, dir, name string) (context.Context, *Process, error) {
	// Set the name that ps shows. A process started from a file descriptor would otherwise appear as "exe" or a number.
	// The name is cosmetic, so errors are ignored.
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0)
	p := &Process{dir: dir, name: name, inherited: map[string]*os.File{}, shared: map[string]*os.File{}}
	var err error
	if p.lock, err = lockStartup(ctx, dir, name); err != nil {
		return nil, nil, err
	}
	if p.predecessor, err = connect(ctx, dir, name); err == nil {
		err = p.predecessor.receiveFiles(p.inherited)
	}
	if err != nil && !errors.Is(err, errNotRunning) && !hasExited(err) {
		p.lock.Close()
		return nil, nil, fmt.Errorf("take over from the running %s: %w", name, err)
	}
	ctx, p.exit = signal.NotifyContext(ctx, unix.SIGTERM, unix.SIGINT)
	return ctx, p, nil
}

// Ready signals that the process has opened its sockets, and tells the process being replaced to exit. It closes any
// inherited files that are unused. The process must call Ready once, and must exit if the call fails.
func (p *Process) Ready() error {
	defer p.lock.Close()
	// Watch the socket file to detect that the directory has been deleted. The kernel does not report a directory's
	// deletion while a socket in it is bound.
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return fmt.Errorf("watch %s: %w", p.dir, err)
	}
	if err := watcher.Add(p.dir); err != nil {
		watcher.Close()
		return fmt.Errorf("watch %s: %w", p.dir, err)
	}
	go p.exitWhenDeleted(watcher)
	listener, err := ListenUnix("unixpacket", p.dir, socketName(p.name))
	if err != nil {
		return err
	}
	socket, err := os.Lstat(filepath.Join(p.dir, socketName(p.name)))
	if err != nil {
		return err
	}
	go p.acceptLoop(listener)
	p.mu.Lock()
	p.socket = socket
	for _, f := range p.inherited {
		f.Close()
	}
	clear(p.inherited)
	p.mu.Unlock()
	if p.predecessor == nil {
		return nil
	}
	defer p.predecessor.conn.Close()
	if err := p.predecessor.conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	return p.predecessor.requestExit()
}

// IsReplaced reports whether a newer process has taken over the control socket.
func (p *Process) IsReplaced() bool {
	p.mu.Lock()
	own := p.socket
	p.mu.Unlock()

	current, err := os.Lstat(filepath.Join(p.dir, socketName(p.name)))
	return err == nil && own != nil && !os.SameFile(own, current)
}

// ListenUnix listens on the Unix socket file in dir, and atomically replaces any earlier socket of that name. Only the
// process's own user can connect. Closing the listener does not remove the file.
func ListenUnix(network, dir, file string) (*net.UnixListener, error) {
	var l *net.UnixListener
	err := WithSocketPath(dir, file, func(path string) (err error) {
		temporary := path + ".new"
		_ = os.Remove(temporary) // remove a leftover from a crash; if this fails, so does the listen below
		if l, err = net.ListenUnix(network, &net.UnixAddr{Name: temporary}); err != nil {
			return err
		}
		l.SetUnlinkOnClose(false)
		if err = os.Chmod(temporary, 0o600); err == nil {
			err = os.Rename(temporary, path)
		}
		if err != nil {
			l.Close()
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", filepath.Join(dir, file), err)
	}
	return l, nil
}

func (p *Process) exitWhenDeleted(watcher *fsnotify.Watcher) {
	defer watcher.Close()
	defer p.exit()
	socket := filepath.Join(p.dir, socketName(p.name))
	for {
		select {
		case e := <-watcher.Events:
			if !e.Has(fsnotify.Remove|fsnotify.Rename) || e.Name != socket && e.Name != filepath.Clean(p.dir) {
				continue
			}
		case <-watcher.Errors: // events were lost
		}
		if _, err := os.Lstat(socket); err != nil {
			return
		}
	}
}

// acceptLoop serves the control socket for the life of the process.
func (p *Process) acceptLoop(l *net.UnixListener) {
	for {
		conn, err := l.AcceptUnix()
		if err != nil { // out of file descriptors
			time.Sleep(100 * time.Millisecond)
			continue
		}
		go p.serveControl(conn)
	}
}

// serveControl handles requests until the client disconnects. The client reports errors.
func (p *Process) serveControl(conn *net.UnixConn) {
	defer conn.Close()
	_, err := conn.Write([]byte(cmp.Or(os.Getenv(versionVariable), "unknown")))
	for buf := make([]byte, maxMessage); err == nil; {
		var n int
		if n, err = conn.Read(buf); err != nil {
			return
		}
		switch string(buf[:n]) {
		case requestExit:
			p.exit()
		case requestFiles:
			err = p.sendFiles(conn)
		}
	}
}
