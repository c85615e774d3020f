package tlscert

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"
)

// handshakeTime is the timeout from a client's first byte to the end of the handshake.
const handshakeTime = 10 * time.Second

// clientHello is the first byte of every TLS connection; no HTTP method begins with it.
const clientHello = 22

// Listener wraps l so that it serves TLS to clients that start a TLS handshake. Other connections are passed through.
func Listener(l net.Listener, config *tls.Config) net.Listener { return listener{l, config} }

type listener struct {
	net.Listener
	config *tls.Config
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c, config: l.config}, nil
}

// Conn is a connection that uses TLS or not, depending on the first byte that it receives. The server must read before
// it writes, as HTTP servers do.
type Conn struct {
	net.Conn
	config *tls.Config
	begun  bool // Read has seen the first byte
	tls    atomic.Pointer[tls.Conn]
}

// TLS returns the connection's TLS state, or nil if it is not encrypted.
func (c *Conn) TLS() *tls.ConnectionState {
	t := c.tls.Load()
	if t == nil {
		return nil
	}
	state := t.ConnectionState()
	return &state
}

func (c *Conn) Read(b []byte) (int, error) {
	if !c.begun && len(b) > 0 {
		n, err := c.Conn.Read(b[:1])
		if n == 0 || err != nil {
			return n, err
		}
		c.begun = true
		if b[0] != clientHello {
			return 1, nil
		}
		if err := c.shakeHands(b[0]); err != nil {
			return 0, err
		}
	}
	if t := c.tls.Load(); t != nil {
		return t.Read(b)
	}
	return c.Conn.Read(b)
}

func (c *Conn) shakeHands(first byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTime)
	defer cancel()
	t := tls.Server(&replayed{Conn: c.Conn, first: []byte{first}}, c.config)
	c.tls.Store(t)
	return t.HandshakeContext(ctx)
}

func (c *Conn) Write(b []byte) (int, error) {
	if t := c.tls.Load(); t != nil {
		return t.Write(b)
	}
	return c.Conn.Write(b)
}

// Close closes the connection. With TLS it sends close_notify, so that the client knows that the data is complete.
func (c *Conn) Close() error {
	if t := c.tls.Load(); t != nil {
		return t.Close()
	}
	return c.Conn.Close()
}

// replayed is a connection that first returns bytes that have already been read from it.
type replayed struct {
	net.Conn
	first []byte
}

func (r *replayed) Read(b []byte) (int, error) {
	if len(r.first) > 0 {
		n := copy(b, r.first)
		r.first = r.first[n:]
		return n, nil
	}
	return r.Conn.Read(b)
}
