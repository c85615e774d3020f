package proxy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"time"

	"muster/cmd/muster/cli"
	"muster/node/client"
	"muster/offers/mesos/master"
)

const (
	maxCall     = 64 << 20 // in bytes
	maxAttempts = 5        // nodes to try for one request
)

// silentLog replaces the log of net/http, whose errors the proxy reports itself.
var silentLog = log.New(io.Discard, "", 0)

func newForwarder(nodes *cli.Failover, report func(error)) http.Handler {
	return http.MaxBytesHandler(&httputil.ReverseProxy{
		Rewrite: func(*httputil.ProxyRequest) {}, Transport: transport{nodes, report}, FlushInterval: -1, ErrorLog: silentLog,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusServiceUnavailable) // Mesos clients retry after this status
		},
	}, maxCall)
}

// transport sends each request to the current node, and leaves a node that fails.
type transport struct {
	nodes  *cli.Failover
	report func(error)
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(cmp.Or[io.ReadCloser](r.Body, http.NoBody))
	if err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		out, err := http.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		out.Header = r.Header
		node := t.nodes.Current(r.Context())
		response, err := node.Forward(out)
		if err == nil {
			t.inspect(r.Context(), node, response)
			return response, nil
		}
		if r.Context().Err() == nil {
			t.leave(node, err)
		}
		if !client.Untaken(err) || attempt == maxAttempts { // a call that may have arrived must not be repeated
			return nil, err
		}
	}
}

// inspect reports a rejection, because some clients hang without a message. It also starts to watch an event stream.
func (t transport) inspect(ctx context.Context, node *client.Client, response *http.Response) {
	switch {
	case response.StatusCode == http.StatusUnauthorized, response.StatusCode == http.StatusForbidden:
		t.report(fmt.Errorf("%s: %s: check `muster user whoami`", node.Address(), response.Status))
	case response.StatusCode == http.StatusServiceUnavailable: // the node may be cut off from the leader
		t.nodes.Skip(node)
	case response.Header.Get(client.StreamHeader) != "":
		go t.closeIfFrozen(ctx, node, response.Body)
	}
}

// closeIfFrozen closes an event stream whose node stops responding, so that the framework subscribes again.
func (t transport) closeIfFrozen(ctx context.Context, node *client.Client, stream io.Closer) {
	const interval = 15 * time.Second
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
		if _, err := node.Get(ctx, master.Call_GET_HEALTH); errors.Is(err, client.ErrDisconnected) {
			t.leave(node, errors.Join(err, stream.Close()))
			return
		}
	}
}

func (t transport) leave(node *client.Client, cause error) {
	t.nodes.Skip(node)
	t.report(fmt.Errorf("%s: %w; trying another node", node.Address(), cause))
}
