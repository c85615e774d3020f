package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"time"

	"golang.org/x/sync/errgroup"

	"muster/node/gateway"
)

// Limits of one listener. What is over them waits in the kernel's queue. Between its requests a
// client may be silent for ever: Mesos's C++ library, which Java's uses too, opens a second connection for
// its calls at once, and subscribes anew when either ends.
const (
	headerTimeout = 10 * time.Second // from a request's first byte
	bodyTimeout   = 60 * time.Second
	answerTimeout = 2 * time.Minute // of a response that sets itself no other
	maxHeader     = 64 << 10        // bytes
	drainTimeout  = time.Second     // for requests under way when the daemon stops
)

// Serve answers requests on l, over at most max connections at a time, until ctx ends. No container
// takes them all; a nil Caller knows none.
func Serve(ctx context.Context, l net.Listener, h http.Handler, max int, caller Caller, log *slog.Logger) error {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	requests, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	defer context.AfterFunc(ctx, func() { end(gateway.ErrStopping) })()
	limited := newLimited(l, max, caller)
	s := &http.Server{
		Handler:           survive(h, log),
		ReadHeaderTimeout: headerTimeout,
		WriteTimeout:      answerTimeout,
		ConnState:         limited.note,
		MaxHeaderBytes:    maxHeader,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		BaseContext:       func(net.Listener) context.Context { return requests },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(WithCaller(ctx, c, caller), connKey{}, c)
		},
	}
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		if err := s.Serve(limited); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("serve http on %s: %w", l.Addr(), err)
		}
		return nil
	})
	g.Go(func() error {
		<-gctx.Done()
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
		defer cancel()
		if s.Shutdown(stop) != nil {
			return s.Close()
		}
		return nil
	})
	return g.Wait()
}

type connKey struct{}

// survive answers 500 where a handler panics; the daemon goes on.
func survive(h http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			p := recover()
			if p == nil {
				return
			}
			if p == http.ErrAbortHandler {
				panic(p)
			}
			log.Error("request failed", "path", r.URL.Path, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			WriteError(w, errors.New("internal error: see the daemon's log"))
		}()
		if c, ok := r.Context().Value(connKey{}).(maybeTLS); ok {
			r.TLS = c.TLS()
		}
		if r.Body != http.NoBody { // else net/http reads on at once, and would take the deadline for the client's end
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout)) // a writer without deadlines has no body that is late
		}
		h.ServeHTTP(w, r)
	})
}
