package proxy

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketOf returns a connection's socket, or nil if it has none.
func socketOf(c net.Conn) syscall.RawConn {
	conn, ok := c.(syscall.Conn)
	if !ok {
		return nil
	}
	socket, err := conn.SyscallConn()
	if err != nil {
		return nil
	}
	return socket
}

// isReadable reports whether reading a non-blocking socket would return data, the end of the data or an error.
func isReadable(fd uintptr) bool {
	_, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK)
	return err != unix.EAGAIN
}
