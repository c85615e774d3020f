package companion

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// The control protocol of a companion process. The process listens on the SOCK_SEQPACKET socket NAME.sock. It sends its
// version on each new connection, and keeps the connection open until it exits. The protocol must stay compatible
// across releases.
const (
	requestFiles = "files" // the response is one message per socket or device, with its key, then endOfFiles
	requestExit  = "exit"  // asks the process to exit; no response is sent
	endOfFiles   = "end"

	maxMessage = 4096
	// versionVariable is the environment variable in which a companion receives its version.
	versionVariable = "MUSTER_COMPANION_VERSION"
	// responseTimeout is how long a companion may take to start or to respond before it is considered stuck.
	responseTimeout = 30 * time.Second
)

// errNotRunning means that no process listens on the control socket.
var errNotRunning = errors.New("not running")

func socketName(name string) string { return name + ".sock" }

// WithSocketPath calls the function `use` with a short path to the named Unix socket in dir. Socket addresses are
// limited to 107 bytes, so the real path may be too long. The short path is valid only during the call.
func WithSocketPath(dir, file string, use func(path string) error) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return use("/proc/self/fd/" + strconv.Itoa(int(d.Fd())) + "/" + file)
}

// control is a connection to a running companion.
type control struct {
	conn    *net.UnixConn
	pid     int // 0 if the process is in another PID namespace
	version string
}

// connect connects to the running companion. It kills a companion that does not respond, and then returns
// errNotRunning.
func connect(ctx context.Context, dir, name string) (*control, error) {
	c := &control{}
	err := WithSocketPath(dir, socketName(name), func(path string) (err error) {
		c.conn, err = net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: path})
		return err
	})
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ECONNREFUSED) {
		return nil, errNotRunning
	}
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", name, err)
	}
	if c.pid, err = peerPID(c.conn); err == nil {
		c.version, err = c.receive(ctx, responseTimeout)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = c.kill(ctx)
		if err == nil {
			err = io.EOF
		}
	}
	if err == nil {
		return c, nil
	}
	c.conn.Close()
	if hasExited(err) {
		return nil, errNotRunning
	}
	return nil, fmt.Errorf("connect to %s: %w", name, err)
}

func hasExited(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, unix.ECONNRESET) || errors.Is(err, unix.EPIPE)
}

func peerPID(conn *net.UnixConn) (int, error) {
	var peer *unix.Ucred
	err := withDescriptor(conn, func(fd int) (err error) {
		peer, err = unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
		return err
	})
	if err != nil {
		return 0, err
	}
	return int(peer.Pid), nil
}

// receive returns the next message. A timeout of zero means no limit.
func (c *control) receive(ctx context.Context, timeout time.Duration) (string, error) {
	var deadline time.Time
	if timeout > 0 {
		deadline = time.Now().Add(timeout)
	}
	if err := c.conn.SetReadDeadline(deadline); err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	buf := make([]byte, maxMessage)
	n, err := c.conn.Read(buf)
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	return string(buf[:n]), err
}

// awaitExit waits for the process to exit. A timeout of zero means no limit.
func (c *control) awaitExit(ctx context.Context, timeout time.Duration) error {
	for {
		if _, err := c.receive(ctx, timeout); hasExited(err) {
			awaitReleased(c.pid)
			return nil
		} else if err != nil {
			return err
		}
	}
}

// awaitReleased waits up to 2 s for an exiting process to close its sockets and devices, so that a replacement can open
// them. It returns immediately if the process is gone or the kernel is older than Linux 5.3.
func awaitReleased(pid int) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return
	}
	defer unix.Close(fd)
	for {
		if _, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 2000); !errors.Is(err, unix.EINTR) {
			return
		}
	}
}

// requestExit asks the process to finish its work and exit.
func (c *control) requestExit() error {
	if _, err := c.conn.Write([]byte(requestExit)); err != nil && !hasExited(err) {
		return err
	}
	return nil
}

// kill kills the process and waits for it to exit. The PID cannot have been reused, because the control connection to
// the process is still open.
func (c *control) kill(ctx context.Context) error {
	if c.pid <= 0 {
		return errors.New("the process does not respond and is in another PID namespace")
	}
	if err := unix.Kill(c.pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("kill process %d: %w", c.pid, err)
	}
	return c.awaitExit(ctx, responseTimeout)
}

// receiveFiles requests the file descriptors of the process's sockets and devices, and adds them to files.
func (c *control) receiveFiles(files map[string]*os.File) error {
	if err := c.conn.SetDeadline(time.Now().Add(responseTimeout)); err != nil {
		return err
	}
	if _, err := c.conn.Write([]byte(requestFiles)); err != nil {
		return err
	}
	buf, oob := make([]byte, maxMessage), make([]byte, unix.CmsgSpace(4))
	for {
		n, oobn, _, _, err := c.conn.ReadMsgUnix(buf, oob)
		if err != nil || oobn == 0 {
			return err
		}
		header, data, _, err := unix.ParseOneSocketControlMessage(oob[:oobn])
		if err != nil {
			return err
		}
		fds, err := unix.ParseUnixRights(&unix.SocketControlMessage{Header: header, Data: data})
		if err != nil {
			return err
		}
		key := string(buf[:n])
		files[key] = os.NewFile(uintptr(fds[0]), key)
	}
}

// lockStartup acquires the file lock that keeps two instances of a process from starting concurrently. The lock is held
// from Attach until Ready. Closing the returned file releases it.
func lockStartup(ctx context.Context, dir, name string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, name+".lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return f, nil
		}
		if errors.Is(err, unix.EWOULDBLOCK) {
			select {
			case <-time.After(10 * time.Millisecond):
				continue
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		}
		f.Close()
		return nil, fmt.Errorf("wait for another %s to finish starting: %w", name, err)
	}
}
