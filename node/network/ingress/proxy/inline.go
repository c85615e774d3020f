package proxy

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// maxResponseHeaderBytes is the same limit as http.Transport's.
const maxResponseHeaderBytes = 10 << 20

var errUnrequestedUpgrade = errors.New("backend switched protocols without a request to upgrade")

// inlineTransport is an HTTP/1.1 client for requests that have no body, request no upgrade and can be resent. It writes
// the request and reads the response on the caller's goroutine, whereas http.Transport passes each request through two
// more goroutines.
type inlineTransport struct {
	dial dialFunc

	mu   sync.Mutex
	idle map[string][]*backendConn // by address, with the most recently used connection last
}

func newInlineTransport(dial dialFunc) *inlineTransport {
	return &inlineTransport{dial: dial, idle: map[string][]*backendConn{}}
}

// RoundTrip sends a request on an idle connection, or else on a new one.
func (t *inlineTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if c := t.takeIdle(r.URL.Host); c != nil {
		response, err := c.roundTrip(r)
		// The backend may have closed the idle connection just as the request was sent.
		closedByBackend := err != nil && !c.responded && !errors.Is(err, os.ErrDeadlineExceeded)
		if !closedByBackend || r.Context().Err() != nil {
			return response, err
		}
	}
	conn, err := t.dial(r.Context(), "tcp", r.URL.Host)
	if err != nil {
		return nil, err
	}
	return newBackendConn(t, r.URL.Host, conn).roundTrip(r)
}

// takeIdle removes a usable connection from the pool, or returns nil.
func (t *inlineTransport) takeIdle(address string) *backendConn {
	for {
		t.mu.Lock()
		idle := t.idle[address]
		if len(idle) == 0 {
			t.mu.Unlock()
			return nil
		}
		c := idle[len(idle)-1]
		t.idle[address] = slices.Delete(idle, len(idle)-1, len(idle))
		t.mu.Unlock()

		if !c.hasInput() {
			return c
		}
		c.close()
	}
}

// putIdle adds a connection to the pool, or closes it if the pool is full.
func (t *inlineTransport) putIdle(c *backendConn) {
	t.mu.Lock()
	full := len(t.idle[c.address]) >= maxIdlePerBackend
	if !full {
		t.idle[c.address] = append(t.idle[c.address], c)
		c.expiry.Reset(safeIdleTimeout)
	}
	t.mu.Unlock()
	if full {
		c.close()
	}
}

// expire closes a connection if it is in the pool.
func (t *inlineTransport) expire(c *backendConn) {
	t.mu.Lock()
	i := slices.Index(t.idle[c.address], c)
	if i >= 0 {
		t.idle[c.address] = slices.Delete(t.idle[c.address], i, i+1)
	}
	t.mu.Unlock()
	if i >= 0 {
		c.close()
	}
}

// deleteIfEmpty deletes the pool of an address that has no idle connection. Backends come and go with their tasks.
func (t *inlineTransport) deleteIfEmpty(address string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.idle[address]) == 0 {
		delete(t.idle, address)
	}
}

// CloseIdleConnections closes all connections in the pool.
func (t *inlineTransport) CloseIdleConnections() {
	t.mu.Lock()
	pools := t.idle
	t.idle = map[string][]*backendConn{}
	t.mu.Unlock()
	for _, idle := range pools {
		for _, c := range idle {
			c.close()
		}
	}
}

// backendConn is a connection of an inlineTransport. It belongs to the pool or to one request.
type backendConn struct {
	transport *inlineTransport
	address   string
	conn      net.Conn
	socket    syscall.RawConn  // nil if conn has none
	limit     io.LimitedReader // between conn and reader; limits the size of a response header
	reader    *bufio.Reader
	writer    *bufio.Writer
	expiry    *time.Timer // has no effect while the connection is in use
	responded bool        // the backend has begun to respond to the current request
}

func newBackendConn(t *inlineTransport, address string, conn net.Conn) *backendConn {
	c := &backendConn{transport: t, address: address, conn: conn, socket: socketOf(conn), writer: bufio.NewWriter(conn)}
	c.limit.R = conn
	c.reader = bufio.NewReader(&c.limit)
	c.expiry = time.AfterFunc(safeIdleTimeout, func() { t.expire(c) })
	return c
}

func (c *backendConn) close() {
	c.expiry.Stop()
	c.conn.Close()
	c.transport.deleteIfEmpty(c.address)
}

// hasInput reports whether the backend has closed an idle connection or sent data on it. Such data would be mistaken
// for the response to the next request, which may be another client's.
func (c *backendConn) hasInput() bool {
	if c.reader.Buffered() > 0 {
		return true
	}
	if c.socket == nil {
		return false
	}
	var readable bool
	err := c.socket.Control(func(fd uintptr) { readable = isReadable(fd) })
	return err != nil || readable
}

// roundTrip sends a request. The connection is closed after an error, and otherwise belongs to the response body.
func (c *backendConn) roundTrip(r *http.Request) (*http.Response, error) {
	stop := context.AfterFunc(r.Context(), func() { c.conn.Close() })
	response, err := c.send(r)
	if err != nil {
		stop()
		c.close()
		return nil, causeOf(r, err)
	}
	body := &inlineBody{from: response.Body, request: r, conn: c, stop: stop, reusable: !response.Close}
	if response.Body == http.NoBody {
		body.release(io.EOF)
	} else {
		response.Body = body
	}
	return response, nil
}

// send writes a request and reads the header of its final response.
func (c *backendConn) send(r *http.Request) (*http.Response, error) {
	c.responded = false
	if err := c.conn.SetDeadline(time.Now().Add(responseHeaderTimeout)); err != nil {
		return nil, err
	}
	if err := r.Write(c.writer); err != nil {
		return nil, err
	}
	if err := c.writer.Flush(); err != nil {
		return nil, err
	}

	c.limit.N = maxResponseHeaderBytes
	if _, err := c.reader.Peek(1); err != nil {
		return nil, err
	}
	c.responded = true
	response, err := c.readFinalResponse(r)
	if err != nil {
		return nil, err
	}
	c.limit.N = math.MaxInt64
	_ = c.conn.SetDeadline(time.Time{}) // fails only if the connection is closed, which the body reports
	return response, nil
}

// readFinalResponse passes informational responses to the request's trace, from which ReverseProxy forwards them.
func (c *backendConn) readFinalResponse(r *http.Request) (*http.Response, error) {
	for {
		response, err := http.ReadResponse(c.reader, r)
		if err != nil {
			return nil, err
		}
		switch status := response.StatusCode; {
		case status >= http.StatusOK:
			return response, nil
		case status == http.StatusSwitchingProtocols:
			return nil, errUnrequestedUpgrade
		case status < http.StatusContinue:
			return nil, errors.New("backend sent an invalid status code")
		}
		trace := httptrace.ContextClientTrace(r.Context())
		if trace == nil || trace.Got1xxResponse == nil {
			continue
		}
		if err := trace.Got1xxResponse(response.StatusCode, textproto.MIMEHeader(response.Header)); err != nil {
			return nil, err
		}
	}
}

// causeOf returns the reason why a request was canceled, or else err.
func causeOf(r *http.Request, err error) error {
	if cause := context.Cause(r.Context()); cause != nil {
		return cause
	}
	return err
}

// inlineBody is a response body that releases its connection when it ends. It is not safe for concurrent use.
type inlineBody struct {
	from     io.Reader
	request  *http.Request
	conn     *backendConn
	stop     func() bool // stops watching the request's context; false if that has closed the connection
	reusable bool
	err      error // set when the connection is released
}

func (b *inlineBody) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.from.Read(p)
	if err != nil {
		b.release(err)
	}
	return n, b.err
}

// Close does not wait for the rest of the body, which may be endless.
func (b *inlineBody) Close() error {
	if b.err == nil {
		b.release(http.ErrBodyReadAfterClose)
	}
	return nil
}

// release returns the connection to the pool if the body was read completely, and otherwise closes it.
func (b *inlineBody) release(err error) {
	b.err = err
	if err != io.EOF {
		b.err = causeOf(b.request, err)
	}
	stillOpen := b.stop()
	if stillOpen && b.reusable && err == io.EOF {
		b.conn.transport.putIdle(b.conn)
		return
	}
	b.conn.close()
}
