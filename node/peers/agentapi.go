package peers

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync/atomic"
	"time"

	"muster/node/feature"
	"muster/node/users/auth"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// Every node proxies the API of every agent under /muster/v1/agents/NODE/. Requests are forwarded as HTTP over a mesh
// stream, and both directions are streamed. The target node authenticates them like direct requests, so the client's
// credentials are forwarded too. A confined node receives an auth.Voucher instead.
const (
	AgentsPath       = "/muster/v1/agents"
	AgentAPIProtocol = "agent-api/1"
	MaxAgentAPIConns = 1024 // limit on connections from other members; an interactive session uses three
)

// AgentProxy returns the handler that proxies the API of any agent. The handler argument serves this node's own agent.
// If a request reaches the agent API, only that API audits it.
func (p *Peers) AgentProxy(here http.Handler) http.Handler {
	transport := p.Transport(AgentAPIProtocol)
	transport.MaxIdleConnsPerHost = 8 // the web UI and the CLI read several files concurrently
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		to, err := p.Find(r.Context(), r.PathValue("node"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		asked := r.Clone(r.Context())
		asked.URL.Path, asked.URL.RawPath = "/"+r.PathValue("path"), ""
		switch {
		case to.Peer == p.mesh.ID():
			feature.OutcomeOf(r.Context()).Delegate()
			here.ServeHTTP(w, asked)
		case p.SelfConfined() && isRoot(r):
			feature.TextErrors.Write(w, feature.ErrLoginRequired)
		case !to.Alive:
			http.Error(w, unresponsiveError(to).Error(), http.StatusServiceUnavailable)
		default:
			p.relay(w, asked, to, transport)
		}
	})
}

// AgentRoutes declares the routes of an AgentProxy. The target node authorizes, limits and audits each request.
func AgentRoutes(proxy http.Handler) (routes []feature.Route) {
	for _, pattern := range []string{AgentsPath + "/{node}", AgentsPath + "/{node}/{path...}"} {
		routes = append(routes, feature.Route{
			Pattern: pattern, Handle: feature.FromHTTPHandler(proxy), At: feature.OnReceiver, Audience: feature.Everyone,
			MaxBody: feature.Unlimited, Audit: feature.AuditNever,
		})
	}
	return routes
}

// relay proxies a request to a member's agent. It sets no timeouts, because the target node enforces its own.
func (p *Peers) relay(w http.ResponseWriter, r *http.Request, to directory.Node, transport http.RoundTripper) {
	hop, err := p.nextHop(to.Peer)
	switch {
	case err != nil:
		feature.TextErrors.Write(w, err)
		return
	case hop != to.Peer:
		r.URL.Path = AgentsPath + "/" + string(to.Peer) + r.URL.Path
	}
	if p.IsConfined(string(hop)) {
		p.replaceCredentials(r)
	}
	rc := http.NewResponseController(w)
	// Enable full duplex, because a container may respond before it has read the whole request.
	if err := errors.Join(rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{}), rc.EnableFullDuplex()); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	body := &trackedBody{Reader: r.Body}
	body.whole.Store(r.ContentLength == 0)
	r.Body = io.NopCloser(body) // closing it would wait for a client that is waiting for the response
	out := &relayWriter{ResponseWriter: w, body: w, request: body}
	through := httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", net.JoinHostPort(string(hop), "0")
			p.Out.Close = p.In.ContentLength < 0 // see duplex.Open; not every client asks for this
		},
		ModifyResponse: func(response *http.Response) error {
			if response.StatusCode == http.StatusSwitchingProtocols { // the node would take over the client's connection
				return errors.New("it tried to switch protocols")
			}
			if response.StatusCode != http.StatusUnauthorized {
				feature.OutcomeOf(r.Context()).Delegate()
			}
			if p.IsConfined(string(hop)) {
				sanitizeResponse(response)
			}
			return nil
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			http.Error(out, forwardingError(to, err).Error(), http.StatusServiceUnavailable)
		},
		ErrorLog: log.New(io.Discard, "", 0), // discard proxy errors, which the client sees as a truncated response
	}
	through.ServeHTTP(out, r)
	if body.unfinished() {
		// Expire the read deadline, or the server would wait for the rest of the unused request body.
		_ = rc.SetReadDeadline(time.Now())
	}
}

// replaceCredentials prepares an authenticated request for a confined node.
func (p *Peers) replaceCredentials(r *http.Request) {
	var via string
	if auth.FromMesh(r) {
		via = cmp.Or(p.NameOf(identity.PeerID(r.RemoteAddr)), r.RemoteAddr)
	}
	voucher := p.callers.Vouch(r, feature.Principal(r), via)
	r.Header = selectHeaders(r.Header, requestHeaders)
	r.Header.Set("Authorization", voucher)
}

// trackedBody is a request body that records whether it has been read to the end.
type trackedBody struct {
	io.Reader
	whole atomic.Bool
}

func (s *trackedBody) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	if err == io.EOF {
		s.whole.Store(true)
	}
	return n, err
}

func (s *trackedBody) unfinished() bool { return !s.whole.Load() }

// relayWriter writes a proxied response. For an ordinary response, it disconnects a client that stops reading. For a
// streaming response, it waits for the client indefinitely, as the agent itself does.
type relayWriter struct {
	http.ResponseWriter
	body    io.Writer
	request *trackedBody
}

func (c *relayWriter) WriteHeader(code int) {
	if code < http.StatusOK {
		return // the headers of an informational response bypass sanitizeResponse
	}
	if c.request.unfinished() { // the server would parse the rest of the body as the connection's next request
		c.Header().Set("Connection", "close")
	}
	if c.Header().Get("Content-Length") != "" {
		c.body = feature.DeadlineWriter(c.ResponseWriter)
	}
	c.ResponseWriter.WriteHeader(code)
	_ = http.NewResponseController(c.ResponseWriter).Flush() // the client may have disconnected
}

func (c *relayWriter) Write(b []byte) (int, error) { return c.body.Write(b) }

func (c *relayWriter) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// unresponsiveError returns the error for a member that is known to be down.
func unresponsiveError(d directory.Node) error {
	if d.LastSeen.IsZero() {
		return fmt.Errorf("node %s is unresponsive: is its daemon running?", d.Name)
	}
	return fmt.Errorf("node %s has been unresponsive since %s: is its daemon running?", d.Name, d.LastSeen.UTC().Format(time.RFC3339))
}

// forwardingError returns the error for a request to a member that has failed with err.
func forwardingError(d directory.Node, err error) error {
	cause, _, _ := strings.Cut(err.Error(), "\n") // a dial error continues with a line for each address
	return fmt.Errorf("node %s is not responding: %s", d.Name, cause)
}
