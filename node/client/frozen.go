package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// ErrFrozen indicates that a node accepts connections but does not respond.
var ErrFrozen = errors.New("the node is unresponsive")

// probingTransport cancels requests to a node that has stopped responding. Some calls legitimately take a long time, so
// requests have no deadline. Instead, the transport probes the node's /health endpoint while a request is pending.
type probingTransport struct {
	next     http.RoundTripper
	patience time.Duration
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
	go func() {
		if w.frozen(waiting, r.URL.Scheme+"://"+r.URL.Host+"/health") {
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

// frozen probes the health URL periodically. It returns true when a probe times out, and false if ctx is canceled
// first.
func (w probingTransport) frozen(ctx context.Context, health string) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(w.patience):
		}
		if err := w.probe(ctx, health); errors.Is(err, ErrFrozen) {
			return ctx.Err() == nil
		}
	}
}

// probe requests the health URL. Any response counts as success.
func (w probingTransport) probe(ctx context.Context, health string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, w.patience, ErrFrozen)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, health, nil)
	if err != nil {
		return err
	}
	response, err := w.next.RoundTrip(r)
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
