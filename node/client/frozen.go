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
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
)

const healthPath = "/health"

// ErrFrozen indicates that a node accepts connections but does not respond.
var ErrFrozen = errors.New("the node is unresponsive")

// probingTransport cancels requests to a node that has stopped responding. Some calls legitimately take a long time, so
// requests have no deadline. Instead, the transport probes the node's /health endpoint while a request is pending.
type probingTransport struct {
	next     http.RoundTripper
	patience time.Duration
	dialer   *dialer // may be nil
}

func (w probingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	// Do not probe the node during a request with a streaming body, such as a container's input. The response arrives
	// only after the body ends, and the stream should survive a temporary stall of the node.
	if r.Body != nil && r.Body != http.NoBody && r.GetBody == nil {
		return w.next.RoundTrip(r)
	}
	call, giveUp := context.WithCancelCause(r.Context())
	waiting, answered := context.WithCancel(call)
	defer answered()
	var peer atomic.Pointer[net.TCPAddr] // the machine that has the request
	call = httptrace.WithClientTrace(call, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		address, _ := got.Conn.RemoteAddr().(*net.TCPAddr)
		peer.Store(address)
	}})
	go func() {
		if w.frozen(waiting, r.URL, &peer) {
			giveUp(fmt.Errorf("%w: no response within %v", ErrFrozen, 2*w.patience))
		}
	}()
	response, err := w.next.RoundTrip(r.WithContext(call))
	if err != nil {
		if cause := context.Cause(call); errors.Is(cause, ErrFrozen) {
			err = cause
		}
		giveUp(nil)
		return nil, err
	}
	response.Body = cancelOnClose{response.Body, giveUp}
	return response, nil
}

// frozen probes the node periodically. It returns true when a probe times out, and false if ctx is canceled first.
func (w probingTransport) frozen(ctx context.Context, node *url.URL, peer *atomic.Pointer[net.TCPAddr]) bool {
	for backoff.Sleep(ctx, w.patience) {
		if errors.Is(ping(ctx, w.next, node, w.patience), ErrFrozen) || w.peerIsGone(ctx, node.Hostname(), peer.Load()) {
			return ctx.Err() == nil
		}
	}
	return false
}

// peerIsGone reports whether the probe has reached another address of a DNS name because the machine that has the
// request no longer accepts connections.
func (w probingTransport) peerIsGone(ctx context.Context, name string, peer *net.TCPAddr) bool {
	probed := w.dialer.lastIP(name)
	if peer == nil || !probed.IsValid() || probed.Unmap() == peer.AddrPort().Addr().Unmap() {
		return false
	}
	conn, err := dialTCP(ctx, peer.String())
	if err != nil {
		return true
	}
	_ = conn.Close() // nothing has been sent on it
	return false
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
func (w probingTransport) CloseIdleConnections() {
	(&http.Client{Transport: w.next}).CloseIdleConnections()
}

// cancelOnClose is a response body that cancels its request's context when it is closed.
type cancelOnClose struct {
	io.ReadCloser
	end context.CancelCauseFunc
}

func (e cancelOnClose) Close() error {
	defer e.end(nil)
	return e.ReadCloser.Close()
}
