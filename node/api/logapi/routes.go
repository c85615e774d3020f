package logapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"muster/node/api/logreader"
	"muster/node/api/logstream"
	"muster/node/feature"
	"muster/node/link"
	"muster/offers/acl"
)

const maxRequestSize = 8 << 20 // in bytes

// ErrOwnAgent means that an agent runs on this node, so no request has been sent to it.
var ErrOwnAgent = errors.New("the agent runs on this node")

// Agents sends requests to the agent APIs of other nodes.
type Agents interface {
	// Forward sends a request with the credentials of another one. It returns ErrOwnAgent for this node's agent.
	Forward(caller *http.Request, agent string, request *http.Request) (*http.Response, error)
}

// Config connects the API to its node.
type Config struct {
	Files  func(*http.Request) logreader.Source // this node's files, with the rights of the request's caller
	Agents Agents
	Watch  func(context.Context) (w *link.Watch, done func(), err error) // see link.Views
	ACLs   *acl.Rules
}

// API serves logstream.Path and logstream.ChangesPath.
type API struct {
	cfg      Config
	reader   logreader.Reader
	watchers atomic.Int64 // number of open responses of ChangesPath
}

// New returns an API.
func New(cfg Config) *API { return &API{cfg: cfg} }

// Routes declares the routes of the cluster API.
func (a *API) Routes() []feature.Route {
	return []feature.Route{streamRoute(a.merge), {
		Pattern: "GET " + logstream.ChangesPath, Handle: a.serveChanges,
		Audience: feature.Everyone, Protocol: feature.Services, Forwarders: feature.AnyMember,
	}}
}

// AgentRoutes declares the route of the agent API, which reads only this node's files.
func (a *API) AgentRoutes() []feature.Route { return []feature.Route{streamRoute(a.readOwnFiles)} }

// sendFunc passes on a frame. It does not retain the frame's data.
type sendFunc = func(logstream.Frame) error

func (a *API) readOwnFiles(r *http.Request, req logstream.Request, send sendFunc) error {
	return a.reader.Read(r.Context(), a.cfg.Files(r), req, send)
}

// streamRoute returns a route that changes nothing. It uses POST because of the size of its requests.
func streamRoute(serve func(*http.Request, logstream.Request, sendFunc) error) feature.Route {
	handle := func(w http.ResponseWriter, r *http.Request) error {
		req, err := readRequest(http.MaxBytesReader(w, r.Body, maxRequestSize))
		if err != nil {
			return feature.Errorf(http.StatusBadRequest, "invalid request: %w", err)
		}
		out := startStream(w)
		defer out.Close()
		return serve(r, req, out.Send)
	}
	return feature.Route{
		Pattern: "POST " + logstream.Path, Handle: handle, At: feature.OnReceiver, Protocol: feature.Services,
		Audience: feature.Everyone, Authorize: feature.ByHandler, Audit: feature.AuditNever, MaxBody: maxRequestSize,
	}
}

func readRequest(body io.Reader) (req logstream.Request, err error) {
	// The server notices a disconnected client only after the whole body has been read.
	text, err := io.ReadAll(body)
	if err != nil {
		return req, err
	}
	if bytes.Count(text, []byte("{")) > 10*logstream.MaxFiles { // each object would take much more memory than text
		return req, feature.Errorf(http.StatusBadRequest, "files has more than %d entries", logstream.MaxFiles)
	}

	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&req); err != nil {
		return req, err
	}
	return req, logreader.Validate(req)
}

// startStream begins a response without deadlines, because a pager may stop reading for any time.
func startStream(w http.ResponseWriter) *logstream.Writer {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})  // fails only if the connection has no deadlines
	_ = control.SetWriteDeadline(time.Time{}) // as above

	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // for a reverse proxy in front of the node
	w.WriteHeader(http.StatusOK)
	return logstream.NewWriter(w, control.Flush)
}
