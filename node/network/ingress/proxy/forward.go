package proxy

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	responseHeaderTimeout = 5 * time.Minute // long enough for long polling; h2c streams have no limit
	maxIdlePerBackend     = 256
	// How long an idle connection to a backend is kept for requests that can be resent, and for other requests. A request
	// fails if the backend closes the connection at the same time, and some servers do so after one or two seconds.
	safeIdleTimeout   = 30 * time.Second
	unsafeIdleTimeout = 500 * time.Millisecond
	// unacknowledgedTimeout closes a connection to a backend whose machine has stopped acknowledging data. The kernel's
	// default is about 15 minutes.
	unacknowledgedTimeout = time.Minute
)

// errMalformedBody is the client's failure, so it must not count against the service.
var errMalformedBody = errors.New("the request's body is malformed")

// transportKey selects a connection pool.
type transportKey struct {
	h2c  bool // the backend speaks HTTP/2 without TLS, instead of HTTP/1.1
	safe bool // the requests can be resent
}

// transport is an *http.Transport or an *inlineTransport.
type transport interface {
	http.RoundTripper
	CloseIdleConnections()
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

func newTransports(dial dialFunc) map[transportKey]transport {
	return map[transportKey]transport{
		{safe: true}:            newInlineTransport(dial),
		{}:                      newTransport(dial, false, unsafeIdleTimeout),
		{h2c: true, safe: true}: newTransport(dial, true, safeIdleTimeout),
		{h2c: true}:             newTransport(dial, true, unsafeIdleTimeout),
	}
}

func newTransport(dial dialFunc, h2c bool, idleTimeout time.Duration) *http.Transport {
	t := &http.Transport{
		DialContext: dial, Protocols: &http.Protocols{}, DisableCompression: true, ExpectContinueTimeout: time.Second,
		MaxIdleConnsPerHost: maxIdlePerBackend, IdleConnTimeout: idleTimeout,
	}
	if t.Protocols.SetUnencryptedHTTP2(h2c); !h2c {
		t.Protocols.SetHTTP1(true)
		t.ResponseHeaderTimeout = responseHeaderTimeout
	}
	return t
}

// dialBackend opens a connection for HTTP requests.
func dialBackend(ctx context.Context, _, address string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: dialTimeout, Control: func(_, _ string, c syscall.RawConn) (err error) {
		return errors.Join(c.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT,
				int(unacknowledgedTimeout.Milliseconds()))
		}), err)
	}}
	return dial(ctx, dialer, address)
}

// forward sends a request to a backend of its route and copies the response.
func (p *Proxy) forward(x *exchange) {
	w, r := http.ResponseWriter(x), x.request
	if r.ProtoMajor == 1 && r.ContentLength != 0 {
		// Enable full duplex. Otherwise net/http discards the unread request body when the response begins.
		_ = http.NewResponseController(w).EnableFullDuplex() // always supported for HTTP/1
	}
	(&httputil.ReverseProxy{
		Transport: routeTransport{p, x}, Rewrite: x.rewrite,
		ModifyResponse: func(response *http.Response) error {
			w.Header()["Content-Type"] = nil // keeps net/http from guessing a type if the backend sends none
			deleteSetLoginCookies(response.Header)
			return closeIfBodyUnread(response)
		},
		BufferPool: &p.buffers, ErrorLog: p.debugLog,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) { p.forwardingFailed(w, r, x.route, err) },
	}).ServeHTTP(w, r)
}

// rewrite prepares a request for the backend. It overwrites the X-Forwarded-* and similar headers, because clients can
// forge them.
func (x *exchange) rewrite(r *httputil.ProxyRequest) {
	h := r.Out.Header
	x.setForwardingHeaders(h)
	deleteLoginCookies(h)
	x.stripPath(r.Out.URL)
	if deleteForwardingHeaders(r.Out.Trailer); len(r.Out.Trailer) > 0 && r.Out.Body != nil {
		r.Out.Body = trailerBody{r.Out.Body, r}
		// In HTTP/1.1, only a chunked body has trailers. Without an encoding, the transport may also probe the body on
		// another goroutine, which would write to the map of trailers while the transport reads it.
		r.Out.ContentLength = -1
		r.Out.TransferEncoding = []string{"chunked"}
	}
	// Do not pass on an upgrade to HTTP/2. On the upgraded connection, the client could bypass routing and request any
	// path.
	if strings.Contains(strings.ToLower(h.Get("Upgrade")), "h2c") {
		h.Del("Upgrade")
		h.Del("Connection")
		h.Del("Http2-Settings")
	}
	r.Out.URL.Scheme, r.Out.URL.RawQuery = "http", r.In.URL.RawQuery // ReverseProxy drops parameters with semicolons
}

// trailerBody copies a request's announced trailers, whose values arrive after its body.
type trailerBody struct {
	io.ReadCloser
	request *httputil.ProxyRequest
}

func (b trailerBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		for name := range b.request.Out.Trailer {
			b.request.Out.Trailer[name] = b.request.In.Trailer[name]
		}
	}
	return n, err
}

// closeIfBodyUnread closes an HTTP/1 connection after a response that began before the request body ended. In full
// duplex mode, the server cannot reuse a connection with an unread body.
func closeIfBodyUnread(r *http.Response) error {
	if body, ok := r.Request.Body.(*requestBody); ok && r.Request.ProtoMajor == 1 && !body.finished.Load() {
		r.Header.Set("Connection", "close")
	}
	return nil
}

func (p *Proxy) forwardingFailed(w http.ResponseWriter, r *http.Request, route *pool, err error) {
	if r.ProtoMajor == 1 && r.ContentLength != 0 {
		w.Header().Set("Connection", "close") // see closeIfBodyUnread
	}
	switch {
	case errors.Is(err, errMalformedBody):
		errorPage(w, http.StatusBadRequest, "The request's body is malformed.")
		return
	case errors.Is(err, errNoBackend):
		w.Header().Set("Retry-After", "5")
		errorPage(w, http.StatusServiceUnavailable, "The service has no instance that is ready.")
	case isResponseTimeout(err):
		errorPage(w, http.StatusGatewayTimeout, "The service did not respond in time.")
	default:
		errorPage(w, http.StatusBadGateway, "The connection to the service failed.")
	}
	if r.Context().Err() == nil {
		p.logFailure(route.key(), err)
	}
}

// logFailure logs at most one failed request per second.
func (p *Proxy) logFailure(key poolKey, err error) {
	p.failureLog.Do(func() { p.log.Warn("failed to forward to a service", "route", key.String(), "err", err) })
}

func isResponseTimeout(err error) bool {
	_, notConnected := errors.AsType[dialError](err)
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout() && !notConnected
}

// routeTransport sends a request to one of a route's backends.
type routeTransport struct {
	proxy *Proxy
	*exchange
}

// RoundTrip sends a request to a backend, and retries on other backends if that is safe. Any request is retried after a
// failure to connect. After other failures the backend may have processed the request, so it is retried only if it has
// a safe method and no body.
func (t routeTransport) RoundTrip(r *http.Request) (response *http.Response, err error) {
	safe := r.Body == nil &&
		(r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions)
	key := transportKey{h2c: t.route.H2C, safe: safe}
	if r.Header.Get("Upgrade") != "" {
		key = transportKey{} // only http.Transport's HTTP/1.1 can switch protocols
	}
	transport := t.proxy.transports[key]
	err = t.proxy.tryBackends(r.Context(), t.route.key(), t.preference, func(b *backend) (retry bool, err error) {
		t.backend = b
		out, url := *r, *r.URL
		out.URL, url.Host = &url, b.address
		var body *requestBody
		if r.Body != nil {
			body = &requestBody{from: r.Body}
			out.Body = body
		}
		if response, err = transport.RoundTrip(&out); err == nil {
			return false, nil
		}
		if body != nil && body.malformed.Load() {
			return false, errMalformedBody
		}
		_, notConnected := errors.AsType[dialError](err)
		return notConnected && (body == nil || body.abandon()) || safe && !isResponseTimeout(err), err
	})
	return response, err
}

// requestBody wraps a client's request body for one attempt to reach a backend. The HTTP transport closes the body when
// an attempt fails. The wrapper keeps an unread body open for the next attempt.
type requestBody struct {
	from      io.ReadCloser
	state     atomic.Int32
	finished  atomic.Bool
	closed    atomic.Bool
	malformed atomic.Bool // a Read has failed before Close
}

// The states of a requestBody.
const (
	bodyUnread = iota
	bodyInUse
	bodyAbandoned
)

func (b *requestBody) Read(p []byte) (int, error) {
	if b.state.CompareAndSwap(bodyUnread, bodyInUse); b.state.Load() == bodyAbandoned {
		return 0, http.ErrBodyReadAfterClose
	}
	if b.finished.Load() {
		return 0, io.EOF // the server may have closed the body already
	}
	n, err := b.from.Read(p)
	if err == io.EOF {
		b.finished.Store(true)
	} else if err != nil && !b.closed.Load() {
		b.malformed.Store(true)
	}
	return n, err
}

// Close closes the client's body, which interrupts a pending Read. If this attempt has not read from the body, it stays
// open for the next attempt.
func (b *requestBody) Close() error {
	if b.abandon() {
		return nil
	}
	b.closed.Store(true)
	return b.from.Close()
}

// abandon prevents this attempt from reading the body, and reports whether the body is still unread.
func (b *requestBody) abandon() bool {
	b.state.CompareAndSwap(bodyUnread, bodyAbandoned)
	return b.state.Load() == bodyAbandoned
}

// bufferPool reuses the buffers that responses are copied through.
type bufferPool struct{ pool sync.Pool }

type buffer [32 << 10]byte

func (p *bufferPool) Get() []byte {
	if b, ok := p.pool.Get().(*buffer); ok {
		return b[:]
	}
	return new(buffer)[:]
}

func (p *bufferPool) Put(b []byte) { p.pool.Put((*buffer)(b)) }
