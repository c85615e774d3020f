package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// ErrFrozen: a node takes connections, and answers nothing.
var ErrFrozen = errors.New("it stands still")

// watchful gives calls up whose node stands still. Some calls take long by their nature, so none has a deadline:
// while one is unanswered, the node is asked for what takes no time.
type watchful struct {
	next     http.RoundTripper
	patience time.Duration
}

func (w watchful) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body != nil && r.Body != http.NoBody && r.GetBody == nil { // input that streams is answered when it ends, and rides a stall out
		return w.next.RoundTrip(r)
	}
	call, giveUp := context.WithCancelCause(r.Context())
	waiting, answered := context.WithCancel(call)
	defer answered()
	go func() {
		if w.frozen(waiting, r.URL.Scheme+"://"+r.URL.Host+"/health") {
			giveUp(fmt.Errorf("%w: no answer within %v", ErrFrozen, 2*w.patience))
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
	response.Body = ending{response.Body, giveUp}
	return response, nil
}

// frozen returns true when health does not answer in time, and false when ctx ends before.
func (w watchful) frozen(ctx context.Context, health string) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(w.patience):
		}
		if err := w.ask(ctx, health); errors.Is(err, ErrFrozen) {
			return ctx.Err() == nil
		}
	}
}

// ask takes any answer for a sign of life.
func (w watchful) ask(ctx context.Context, health string) error {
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

// CloseIdleConnections is what Client.Close asks for.
func (w watchful) CloseIdleConnections() { (&http.Client{Transport: w.next}).CloseIdleConnections() }

// ending is a body that ends its call's context when it is closed.
type ending struct {
	io.ReadCloser
	end context.CancelCauseFunc
}

func (e ending) Close() error {
	defer e.end(nil)
	return e.ReadCloser.Close()
}
