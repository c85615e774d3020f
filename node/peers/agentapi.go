package peers

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"sync/atomic"
	"time"

	"muster/node/api"
	"muster/p2p/directory"
	"muster/p2p/host"
)

// Any node gives the API of any agent, below /muster/v1/agents/NODE/: what is asked there is
// carried to that node as HTTP over a stream of the mesh, both ways as it comes, and answered
// as if the agent had been asked itself. Its node wants the credentials that it would want
// there, so they go along.
const (
	AgentsPath      = "/muster/v1/agents"
	OperateProtocol = "agent-api/1"
	OperateAtOnce   = 1024 // connections of other members; a session has three
)

// AgentAPIs give the API of any agent; here is that of this node's.
func (p *Peers) AgentAPIs(here http.Handler) map[string]http.Handler {
	transport := p.Transport(OperateProtocol)
	transport.MaxIdleConnsPerHost = 8 // who follows the output of tasks asks several times a second
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		to, err := p.Find(r.Context(), r.PathValue("node"))
		if err != nil {
			http.Error(w, err.Error(), http.StatusNotFound)
			return
		}
		asked := r.Clone(r.Context())
		asked.URL.Path, asked.URL.RawPath = "/"+r.PathValue("path"), ""
		switch {
		case to.Peer == p.mesh.ID():
			here.ServeHTTP(w, asked)
		case !to.Alive:
			http.Error(w, silence(to).Error(), http.StatusServiceUnavailable)
		default:
			relay(w, asked, to, transport)
		}
	})
	return map[string]http.Handler{AgentsPath + "/{node}": h, AgentsPath + "/{node}/{path...}": h}
}

// relay carries a request to a member's agent and the answer back. How long either may take
// is for that node to say.
func relay(w http.ResponseWriter, r *http.Request, to directory.Node, transport http.RoundTripper) {
	rc := http.NewResponseController(w)
	// A container may answer before it has read all that it is sent.
	if err := errors.Join(rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{}), rc.EnableFullDuplex()); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	body := &sent{Reader: r.Body}
	through := httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", net.JoinHostPort(string(to.Peer), "0")
			if p.Out.Body != nil {
				p.Out.Body = io.NopCloser(body)
			}
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			code := http.StatusServiceUnavailable
			if errors.Is(err, host.ErrNoProtocol) {
				code = http.StatusNotImplemented // clients may ask the agent itself
			}
			http.Error(w, unanswered(to, err).Error(), code)
		},
		ErrorLog: log.New(io.Discard, "", 0), // an answer that breaks off does so for the client, too
	}
	through.ServeHTTP(&carried{ResponseWriter: w, body: w}, r)
	if r.ContentLength != 0 && !body.whole.Load() {
		_ = rc.SetReadDeadline(time.Now()) // else the connection would wait for the rest, which nobody wants
	}
}

// sent is a request's body on its way.
type sent struct {
	io.Reader
	whole atomic.Bool
}

func (s *sent) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	if err == io.EOF {
		s.whole.Store(true)
	}
	return n, err
}

// carried is an answer on its way. A client who does not read it loses it, but for a stream:
// that waits for him, as it does at its agent.
type carried struct {
	http.ResponseWriter
	body io.Writer
}

func (c *carried) WriteHeader(code int) {
	if c.Header().Get("Content-Length") != "" {
		c.body = api.Paced(c.ResponseWriter)
	}
	c.ResponseWriter.WriteHeader(code)
	_ = http.NewResponseController(c.ResponseWriter).Flush() // the client may have gone
}

func (c *carried) Write(b []byte) (int, error) { return c.body.Write(b) }

func (c *carried) Unwrap() http.ResponseWriter { return c.ResponseWriter }

// silence says that a member cannot be asked.
func silence(d directory.Node) error {
	if d.LastSeen.IsZero() {
		return fmt.Errorf("node %s is silent: is its daemon running?", d.Name)
	}
	return fmt.Errorf("node %s is silent since %s: is its daemon running?", d.Name, d.LastSeen.UTC().Format(time.RFC3339))
}

// unanswered says why a member that was asked has not answered.
func unanswered(d directory.Node, err error) error {
	if errors.Is(err, host.ErrNoProtocol) {
		return fmt.Errorf("node %s cannot be asked through another: its version is older", d.Name)
	}
	return fmt.Errorf("node %s does not answer: %w", d.Name, err)
}
