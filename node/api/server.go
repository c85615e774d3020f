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

// Connection limits and timeouts of one listener. Connections beyond the limit wait in the kernel's accept queue.
//
// There is deliberately no idle timeout. Mesos's C++ library, which the Java bindings also use, keeps a mostly idle
// connection open for calls. Closing that connection would make the library resubscribe.
const (
	headerTimeout = 10 * time.Second // measured from a request's first byte
	bodyTimeout   = 60 * time.Second
	answerTimeout = 2 * time.Minute // default write timeout for a response
	maxHeader     = 64 << 10        // bytes
	drainTimeout  = time.Second     // how long requests in flight may take to finish at shutdown
)

// Serve serves HTTP on l until ctx is canceled, with at most max concurrent connections. The optional function caller
// identifies the container that a connection comes from, so that no container can take all connections.
func Serve(ctx context.Context, l net.Listener, h http.Handler, max int, caller Caller, log *slog.Logger) error {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	requests, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(nil)
	defer context.AfterFunc(ctx, func() { end(gateway.ErrStopping) })()
	limited := newLimited(l, max, caller)
	s := &http.Server{
		Handler:           lingerAfterUnreadBody(recoverPanics(checkRelease(h), log)),
		ReadHeaderTimeout: headerTimeout,
		WriteTimeout:      answerTimeout,
		ConnState:         limited.trackState,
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

// recoverPanics wraps h so that a panic results in a 500 response. It also sets r.TLS and the deadline for the body.
func recoverPanics(h http.Handler, log *slog.Logger) http.Handler {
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
		// Set a read deadline only for requests with a body. For other requests, net/http reads in the background to
		// detect a disconnect, and it would mistake an expired deadline for one.
		if r.Body != http.NoBody {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout)) // fails only if deadlines are not supported
		}
		h.ServeHTTP(w, r)
	})
}
