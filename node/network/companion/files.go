package companion

import (
	"errors"
	"maps"
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// File returns the file that the previous process passed on under key. If there is no such file, it calls open. The
// file is in turn passed on to the next process, unless Release is called.
//
// The caller owns the returned file, which is a duplicate. The file must be in non-blocking mode, because two processes
// share it during a replacement.
func (p *Process) File(key string, open func() (*os.File, error)) (*os.File, error) {
	p.mu.Lock()
	f := p.inherited[key]
	delete(p.inherited, key)
	p.mu.Unlock()
	if f == nil {
		var err error
		if f, err = open(); err != nil {
			return nil, err
		}
	}
	duplicate, err := Duplicate(f)
	if err != nil {
		f.Close()
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if old := p.shared[key]; old != nil {
		old.Close()
	}
	p.shared[key] = f
	return duplicate, nil
}

// Release stops passing a file on to the next process, and closes the duplicate that was kept for this purpose.
func (p *Process) Release(key string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if f := p.shared[key]; f != nil {
		f.Close()
		delete(p.shared, key)
	}
}

// Listen is like net.Listen for TCP, but reuses the previous process's socket for the same network and address. Once
// the listener is closed, the socket is no longer passed on.
func (p *Process) Listen(network, address string) (net.Listener, error) {
	key := network + " " + address
	f, err := p.File(key, func() (*os.File, error) {
		l, err := net.Listen(network, address)
		if err != nil {
			return nil, err
		}
		defer l.Close()
		return Duplicate(l.(syscall.Conn))
	})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	l, err := net.FileListener(f)
	if err != nil {
		p.Release(key)
		return nil, err
	}
	return releasingListener{l.(*net.TCPListener), sync.OnceFunc(func() { p.Release(key) })}, nil
}

type releasingListener struct {
	*net.TCPListener
	release func()
}

func (l releasingListener) Close() error {
	l.release()
	return l.TCPListener.Close()
}

// UDP returns the UDP socket that the previous process passed on under key. If there is no such socket, it calls
// listen. To free the port before the process exits, close the socket and call Release.
func (p *Process) UDP(key string, listen func() (*net.UDPConn, error)) (*net.UDPConn, error) {
	f, err := p.File(key, func() (*os.File, error) {
		conn, err := listen()
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		return Duplicate(conn)
	})
	if err != nil {
		return nil, err
	}
	defer f.Close()
	conn, err := net.FilePacketConn(f)
	if err != nil {
		p.Release(key)
		return nil, err
	}
	return conn.(*net.UDPConn), nil
}

// Duplicate returns a second descriptor for a socket or file. Unlike the File methods of package net, it returns a file
// that never switches the shared socket to blocking mode.
func Duplicate(conn syscall.Conn) (*os.File, error) {
	var duplicate int
	err := withDescriptor(conn, func(fd int) (err error) {
		duplicate, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(duplicate), "duplicate"), nil
}

func withDescriptor(conn syscall.Conn, use func(fd int) error) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var useErr error
	err = raw.Control(func(fd uintptr) { useErr = use(int(fd)) })
	return errors.Join(err, useErr)
}

// sendFiles sends this process's sockets and devices to the process that replaces it.
func (p *Process) sendFiles(conn *net.UnixConn) error {
	p.mu.Lock()
	files := maps.Clone(p.shared)
	p.mu.Unlock()
	for key, f := range files {
		var sendErr error
		// This fails only if the file was released in the meantime.
		_ = withDescriptor(f, func(fd int) error {
			_, _, sendErr = conn.WriteMsgUnix([]byte(key), unix.UnixRights(fd), nil)
			return nil
		})
		if sendErr != nil {
			return sendErr
		}
	}
	_, err := conn.Write([]byte(endOfFiles))
	return err
}
