package proxy

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"

	"github.com/spf13/cobra"

	"muster/cmd/muster/cli"
	"muster/node/client"
)

const maxCall = 64 << 20 // in bytes

// silentLog replaces the log of net/http, whose errors the proxy reports itself.
var silentLog = log.New(io.Discard, "", 0)

func newForwarder(c *cobra.Command, nodes *client.Client, report func(error)) http.Handler {
	return http.MaxBytesHandler(&httputil.ReverseProxy{
		Rewrite: func(*httputil.ProxyRequest) {}, Transport: transport{c, nodes, report},
		FlushInterval: -1, ErrorLog: silentLog,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusServiceUnavailable) // Mesos clients retry after this status
		},
	}, maxCall)
}

// transport sends each request through the command's connection.
type transport struct {
	cmd    *cobra.Command
	nodes  *client.Client
	report func(error)
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(cmp.Or[io.ReadCloser](r.Body, http.NoBody)) // the connection does not repeat a stream
	if err != nil {
		return nil, err
	}
	out, err := http.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	out.Header = r.Header
	// The node would compress for the CLI, but Mesos clients need the Content-Length that this removes.
	out.Header.Set("Accept-Encoding", "identity")
	response, err := t.nodes.Forward(out)
	switch node := cli.CurrentAddress(t.cmd, t.nodes); {
	case err != nil && r.Context().Err() == nil:
		t.report(fmt.Errorf("%s: %w", node, err))
	case err != nil:
	case response.StatusCode == http.StatusUnauthorized, response.StatusCode == http.StatusForbidden:
		t.report(fmt.Errorf("%s: %s: check `muster user whoami`", node, response.Status)) // some clients hang silently
	}
	return response, err
}
