package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const healthPath = "/health"

// ErrFrozen indicates that a node has stopped responding, without closing its connections.
var ErrFrozen = errors.New("the node is unresponsive")

// UnresponsiveError is the error of a request that the probes of Config.Patience have aborted. It wraps ErrFrozen and
// ErrDisconnected.
type UnresponsiveError struct {
	Address   string        // scheme and host of the node's URL
	Silence   time.Duration // how long the node has not responded
	Reachable bool          // the machine still accepts connections, so the problem is its daemon
}

func (e *UnresponsiveError) Error() string {
	return fmt.Sprintf("the node at %s is unresponsive: no response within %v", e.Address, e.Silence)
}

// Unwrap returns ErrFrozen and ErrDisconnected.
func (e *UnresponsiveError) Unwrap() []error { return []error{ErrFrozen, ErrDisconnected} }

// probingTransport aborts requests to a node that has stopped responding. Calls and streams may legitimately be idle
// for a long time, so they have no deadline. Instead, a prober watches each machine that has open requests.
type probingTransport struct {
	next   http.RoundTripper
	tick   time.Duration
	dialer *dialer // may be nil

	mu      sync.Mutex
	probers map[string]*prober // by the machine's IP address and port
}

func newProbingTransport(next http.RoundTripper, patience time.Duration, d *dialer) *probingTransport {
	tick := max(patience/ticksPerPatience, time.Millisecond)
	return &probingTransport{next: next, tick: tick, dialer: d, probers: map[string]*prober{}}
}

// probedRequest is a request from its start until its response body is closed.
type probedRequest struct {
	node        *url.URL
	streamsBody bool // the body may be of any length, as a container's input is
	abort       func(*UnresponsiveError)

	awaitingHeader, sending, reading atomic.Bool

	// probingTransport.mu guards these.
	prober    *prober
	conn      net.Conn // nil without a dialer
	progress  int64    // the latest dialer.sendProgress
	idleTicks int      // since the request began or has last made progress in sending
}

// isWaiting reports whether the request depends on the node now. A response that the caller is not reading may already
// be complete in the local buffers.
func (r *probedRequest) isWaiting() bool {
	return r.awaitingHeader.Load() || r.sending.Load() || r.reading.Load()
}

func (t *probingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	probed := &probedRequest{node: r.URL, streamsBody: r.Body != nil && r.Body != http.NoBody && r.GetBody == nil}
	probed.awaitingHeader.Store(true)
	probed.abort = func(cause *UnresponsiveError) {
		cancel(cause)
		if probed.streamsBody {
			go r.Body.Close() // net/http does not return while it is blocked in a read of the body
		}
	}
	context.AfterFunc(ctx, func() { t.unwatch(probed) })

	trace := &httptrace.ClientTrace{
		WroteHeaders: func() { probed.sending.Store(true) },
		WroteRequest: func(httptrace.WroteRequestInfo) { probed.sending.Store(false) },
	}
	if t.dialer == nil {
		t.watch(ctx, probed, nil)
	} else { // a DNS name may have several machines
		trace.GotConn = func(got httptrace.GotConnInfo) { t.watch(ctx, probed, got.Conn) }
	}
	response, err := t.next.RoundTrip(r.WithContext(httptrace.WithClientTrace(ctx, trace)))
	if err != nil {
		err = preferUnresponsive(context.Cause(ctx), err)
		cancel(nil)
		return nil, err
	}

	probed.awaitingHeader.Store(false)
	if strings.HasSuffix(r.URL.Path, schedulerPath) {
		// Closing a subscription can kill its tasks, so it must outlast an outage of the client's own link. It has
		// heartbeats and Cluster.Monitor instead.
		t.unwatch(probed)
	}
	response.Body = &probedBody{response.Body, probed, func() error { return context.Cause(ctx) }, cancel}
	return response, nil
}

// preferUnresponsive returns the cause of a request's cancellation if a prober has aborted the request, or else err.
func preferUnresponsive(cause, err error) error {
	if errors.Is(cause, ErrFrozen) {
		return cause
	}
	return err
}

// watch assigns a request to the prober of its connection's machine, and starts that prober if there is none.
func (t *probingTransport) watch(ctx context.Context, r *probedRequest, conn net.Conn) {
	t.unwatch(r) // net/http may retry on another connection
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() != nil {
		return
	}

	address := r.node.Host
	if conn != nil {
		address = conn.RemoteAddr().String()
		r.conn = conn
		r.progress = t.dialer.sendProgress(conn)
	}
	if t.probers[address] == nil {
		t.probers[address] = startProber(t, r.node, address)
	}
	r.prober = t.probers[address]
	r.prober.requests[r] = struct{}{}
}

// unwatch removes a request from its prober, and stops the prober if that was its last one.
func (t *probingTransport) unwatch(r *probedRequest) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := r.prober
	if p == nil {
		return
	}
	r.prober = nil
	delete(p.requests, r)
	if len(p.requests) == 0 {
		p.stop()
		delete(t.probers, p.address)
	}
}

// ping requests a node's health without credentials. Any response counts as success. A timeout wraps ErrFrozen.
func ping(ctx context.Context, transport http.RoundTripper, node *url.URL, timeout time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, ErrFrozen)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, node.Scheme+"://"+node.Host+healthPath, nil)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	return response.Body.Close()
}

// CloseIdleConnections passes the call from Client.Close on to the underlying transport.
func (t *probingTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}

// probedBody is the response body of a probedRequest.
type probedBody struct {
	body    io.ReadCloser
	request *probedRequest
	cause   func() error // returns why the request was canceled, or nil
	cancel  context.CancelCauseFunc
}

func (b *probedBody) Read(p []byte) (int, error) {
	b.request.reading.Store(true)
	defer b.request.reading.Store(false)
	n, err := b.body.Read(p)
	if err != nil && err != io.EOF {
		err = preferUnresponsive(b.cause(), err)
	}
	return n, err
}

func (b *probedBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}
