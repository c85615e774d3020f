package executor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"
)

// servePushedImages forwards image pulls to the agent, because containerd cannot pull from a unix socket. Pods with
// hostNetwork can reach the listener, so it forwards nothing else.
func servePushedImages(ctx context.Context, listener net.Listener, env environment, log *slog.Logger) error {
	transport := env.agentTransport()
	defer transport.CloseIdleConnections()
	mux := http.NewServeMux()
	proxy := &httputil.ReverseProxy{
		Transport: transport,
		ErrorLog:  slog.NewLogLogger(log.Handler(), slog.LevelWarn),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: agentHost})
			r.Out.Header.Set("Authorization", "Bearer "+env.token)
		},
	}
	mux.HandleFunc("GET /v2/", func(w http.ResponseWriter, r *http.Request) {
		// containerd names the image's registry in ns, unless that registry is this listener. A pod could use such a
		// name to get another group's image past admission.
		if r.URL.Query().Get("ns") == "" {
			http.NotFound(w, r)
			return
		}
		proxy.ServeHTTP(w, r)
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve pushed images: %w", err)
	}
	return nil
}
