package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"muster/node/lib/singleconn"
)

const (
	// parkDelay is how long an HTTP/1 connection is idle before it is parked.
	parkDelay = 100 * time.Millisecond
	// serverBufferSize is the size of http.Server's read buffer. A shorter read means that the buffer holds data.
	serverBufferSize = 4096
)

// parkingLot holds idle HTTP/1 connections outside of http.Server, which would keep two buffers and a large stack for
// each. The server sees a parked connection as closed, and accepts it as a new one when its next request begins.
type parkingLot struct {
	server *http.Server
	open   *atomic.Int64 // the proxy's number of open connections, which includes the parked ones

	mu     sync.Mutex
	parked map[net.Conn]struct{}
	closed bool
}

// newParkingLot returns a parkingLot that closes when the server shuts down. The server's ConnState hook must call
// markIdle.
func newParkingLot(server *http.Server, open *atomic.Int64) *parkingLot {
	lot := &parkingLot{server: server, open: open, parked: map[net.Conn]struct{}{}}
	server.RegisterOnShutdown(lot.close)
	return lot
}

// park takes over a connection until it has data, or closes it at the deadline. It returns false after close.
func (l *parkingLot) park(c net.Conn, deadline time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	l.parked[c] = struct{}{}
	l.open.Add(1)
	go func() { // a new goroutine has a small stack
		first, err := readFirstByte(c, deadline)
		l.resume(c, first, err)
	}()
	return true
}

// readFirstByte waits for the next request. It skips empty lines, which some clients send after a request body.
func readFirstByte(c net.Conn, deadline time.Time) ([]byte, error) {
	if err := c.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	// Wait below TLS, whose Read would double the stack. The read that timed out has shown that no data is buffered.
	if socket := socketOf(withoutTLS(c)); socket != nil {
		_ = socket.Read(isReadable) // the next read reports any error
	}

	first := make([]byte, 1)
	for {
		_, err := io.ReadFull(c, first)
		if err != nil || (first[0] != '\r' && first[0] != '\n') {
			return first, err
		}
	}
}

// resume returns a parked connection to the server, or closes it if reading its first byte has failed.
func (l *parkingLot) resume(c net.Conn, first []byte, err error) {
	defer l.open.Add(-1) // the server has counted the connection by then
	l.mu.Lock()
	delete(l.parked, c)
	l.mu.Unlock()
	if err != nil {
		c.Close()
		return
	}
	listener := &singleconn.Listener{Conn: l.wrap(c, first)}
	_ = l.server.Serve(listener) // always fails, at the latest on the second Accept
	if !listener.Accepted {
		c.Close() // the server has shut down
	}
}

// close closes the parked connections, and parks no further ones.
func (l *parkingLot) close() {
	l.mu.Lock()
	l.closed = true
	parked := l.parked
	l.parked = nil
	l.mu.Unlock()
	for c := range parked {
		go c.Close() // closing a TLS connection blocks for seconds if the client does not read
	}
}

// wrap prepares a connection for the server. unread holds the bytes that have already been read from it.
func (l *parkingLot) wrap(c net.Conn, unread []byte) net.Conn {
	parkable := &parkableConn{Conn: c, lot: l, unread: unread}
	if secure, ok := c.(*tls.Conn); ok {
		return parkableTLSConn{parkable, secure}
	}
	return parkable
}

// parkingListener accepts connections that can be parked.
type parkingListener struct {
	net.Listener
	lot *parkingLot
}

func (l parkingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.lot.wrap(c, nil), nil
}

// parkableConn is the server's handle of a client connection, until the connection is closed or parked.
//
// Parking is safe only while the server holds no part of a request. After an HTTP/1 response, the server reports
// StateIdle, sets the idle deadline and waits for four bytes. It sets another deadline before it parses them. So it
// holds nothing if the first deadline still applies and it reads into its whole buffer. HTTP/2 sets no idle deadline.
type parkableConn struct {
	net.Conn
	lot    *parkingLot
	unread []byte
	parked atomic.Bool

	mu           sync.Mutex
	becameIdle   bool      // the next read deadline is the idle deadline
	idleDeadline time.Time // zero while any other deadline applies
}

// markIdle records that the server has reported StateIdle.
func markIdle(conn net.Conn) {
	c, ok := conn.(*parkableConn)
	if !ok {
		c = conn.(parkableTLSConn).parkableConn
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.becameIdle = true
}

func (c *parkableConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.idleDeadline = time.Time{}
	if c.becameIdle {
		c.idleDeadline = t
	}
	c.becameIdle = false
	c.mu.Unlock()
	return c.Conn.SetReadDeadline(t)
}

func (c *parkableConn) Read(p []byte) (int, error) {
	if len(c.unread) > 0 {
		n := copy(p, c.unread)
		c.unread = c.unread[n:]
		return n, nil
	}
	c.mu.Lock()
	idleDeadline := c.idleDeadline
	c.mu.Unlock()
	if idleDeadline.IsZero() || len(p) != serverBufferSize {
		return c.Conn.Read(p)
	}
	return c.readOrPark(p, idleDeadline)
}

// readOrPark reads the start of the next request. If none arrives within parkDelay, it parks the connection and returns
// io.EOF.
func (c *parkableConn) readOrPark(p []byte, idleDeadline time.Time) (int, error) {
	if err := c.Conn.SetReadDeadline(time.Now().Add(parkDelay)); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) {
		c.parked.Store(c.lot.park(c.Conn, idleDeadline))
		return 0, io.EOF
	}
	_ = c.Conn.SetReadDeadline(idleDeadline) // fails only if the connection is closed
	return n, err
}

func (c *parkableConn) Close() error {
	if c.parked.Load() {
		return nil
	}
	return c.Conn.Close()
}

// CloseWrite passes on a half-close, which upgraded connections and the server's error responses use.
func (c *parkableConn) CloseWrite() error {
	if conn, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return errors.ErrUnsupported
}

// parkableTLSConn adds the methods by which http.Server recognizes a TLS connection.
type parkableTLSConn struct {
	*parkableConn
	tls *tls.Conn
}

func (c parkableTLSConn) HandshakeContext(ctx context.Context) error {
	return c.tls.HandshakeContext(ctx)
}
func (c parkableTLSConn) ConnectionState() tls.ConnectionState { return c.tls.ConnectionState() }

func withoutTLS(c net.Conn) net.Conn {
	if secure, ok := c.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return c
}

// unwrapConn returns the connection below parking and TLS.
func unwrapConn(c net.Conn) net.Conn {
	switch c := c.(type) {
	case parkableTLSConn:
		return c.tls.NetConn()
	case *parkableConn:
		return c.Conn
	}
	return c
}
