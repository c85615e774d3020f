package check

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"muster/isolate/egress"
)

// ownNetns is the path of the calling thread's network namespace. For an ordinary goroutine, this is always the
// namespace of the process. A thread that has entered another namespace is locked to one goroutine, so other goroutines
// never run on it.
const ownNetns = "/proc/thread-self/ns/net"

// Network connects to servers in a network namespace without running a process there.
type Network struct {
	path       string                // path of the network namespace
	advertised func() []netip.Addr   // addresses to try if loopback refuses the connection; may be nil
	egress     func() *egress.Policy // see Target.Egress
}

// NetworkOf returns the Network for the namespace of process pid.
func NetworkOf(pid int) Network { return Network{path: "/proc/" + strconv.Itoa(pid) + "/ns/net"} }

// dialTask is like dial, with a fallback. If a loopback address refuses the connection, it tries the same port at the
// task's advertised addresses, because some servers listen only on those addresses.
func (n Network) dialTask(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	conn, failed := n.dial(ctx, to)
	if !to.Addr().IsLoopback() || n.advertised == nil || !errors.Is(failed, unix.ECONNREFUSED) {
		return conn, failed
	}
	for _, address := range n.advertised() {
		if address == to.Addr() {
			continue
		}
		conn, err := n.dial(ctx, netip.AddrPortFrom(address, to.Port()))
		if err == nil {
			return conn, nil
		}
		// Do not wrap err. If it were ErrUnavailable, the caller would ignore the probe, although the first connection
		// was refused.
		failed = fmt.Errorf("%w; %s", failed, err.Error())
	}
	return nil, failed
}

// dial connects to an address in the namespace. It returns ErrUnavailable if the namespace no longer exists.
func (n Network) dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	fd, err := n.socket(to)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "probe of "+to.String())
	defer file.Close() // net.FileConn duplicates the descriptor
	if err := connect(ctx, file, to); err != nil {
		return nil, fmt.Errorf("connect to %v: %w", to, err)
	}
	return net.FileConn(file)
}

// socket creates a socket in the namespace.
func (n Network) socket(to netip.AddrPort) (fd int, err error) {
	there, err := os.Open(n.path)
	if err != nil {
		return -1, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	defer there.Close()
	same, err := isOwn(there)
	if err != nil {
		return -1, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if same && n.egress != nil && !to.Addr().IsLoopback() { // the task shares the node's loopback addresses
		if err := n.egress().AllowingLocal().Check(to); err != nil {
			return -1, fmt.Errorf("connect to %v: %w", to, err)
		}
	}
	if same {
		return openSocket(to.Addr())
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		fd, err = inNamespace(there, func() (int, error) { return openSocket(to.Addr()) })
	}()
	<-done
	return fd, err
}

// isOwn reports whether namespace is the network namespace of this process.
func isOwn(namespace *os.File) (bool, error) {
	there, err := namespace.Stat()
	if err != nil {
		return false, err
	}
	here, err := os.Stat(ownNetns)
	if err != nil {
		return false, err
	}
	return os.SameFile(here, there), nil
}

// inNamespace calls f on a thread that has entered the network namespace. The calling goroutine must exit afterwards.
// If the thread could not return to its original namespace, the runtime then terminates the thread instead of reusing
// it.
func inNamespace(namespace *os.File, f func() (int, error)) (int, error) {
	runtime.LockOSThread()
	home, err := os.Open(ownNetns)
	if err != nil {
		runtime.UnlockOSThread()
		return -1, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	defer home.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return -1, fmt.Errorf("%w: enter %s: %w", ErrUnavailable, namespace.Name(), err)
	}
	fd, err := f()
	if unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) == nil {
		runtime.UnlockOSThread()
	}
	return fd, err
}

func openSocket(to netip.Addr) (int, error) {
	family := unix.AF_INET
	if to.Is6() {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, fmt.Errorf("%w: open socket: %w", ErrUnavailable, err)
	}
	return fd, nil
}

// connect connects socket to the address. It waits in the runtime's network poller, so it does not block a thread.
func connect(ctx context.Context, socket *os.File, to netip.AddrPort) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { socket.SetDeadline(time.Unix(1, 0)) }) // unblock the wait below
	defer stop()
	begun := false
	var failed error
	err = raw.Write(func(fd uintptr) bool {
		if !begun {
			begun = true
			failed = unix.Connect(int(fd), address(to))
			return !errors.Is(failed, unix.EINPROGRESS)
		}
		var done bool
		done, failed = connectResult(int(fd))
		return done
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return errors.Join(err, failed)
}

// connectResult returns the result of a non-blocking connect. done is false while the connection is still in progress.
// The caller can be woken that early because the poller considers an unconnected socket writable.
func connectResult(fd int) (done bool, err error) {
	code, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
	switch {
	case err != nil:
		return true, err
	case code != 0:
		return true, unix.Errno(code)
	}
	_, err = unix.Getpeername(fd)
	return err == nil, nil
}

func address(to netip.AddrPort) unix.Sockaddr {
	if to.Addr().Is6() {
		return &unix.SockaddrInet6{Port: int(to.Port()), Addr: to.Addr().As16()}
	}
	return &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().As4()}
}
