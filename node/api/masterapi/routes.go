package masterapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"sync"

	"muster/node/api"
	"muster/node/api/encode"
	"muster/node/api/files"
	"muster/node/api/ui"
	"muster/node/feature"
	"muster/node/gateway"
	"muster/node/link"
	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/view"
	"muster/telemetry/metrics"
)

// masterAPI serves the master API for the whole cluster.
type masterAPI struct {
	cfg         api.Config
	gateway     *gateway.Gateway
	views       Views
	files       *files.Files
	metrics     *metrics.Set
	answers     *encode.ResponseBuilder
	subscribers subscribers
	driver      sync.Once // ensures that the warning about Mesos's C++ library is logged only once
}

// oldDriver rejects requests from Mesos's own C++ library. That library ignores the response and retries forever, so
// the reason is also logged.
func (m *masterAPI) oldDriver(_ http.ResponseWriter, r *http.Request) error {
	const way = "this framework uses Mesos's own libmesos.so, whose protocol muster does not support: load muster's library instead, by setting MESOS_NATIVE_JAVA_LIBRARY or replacing the file"
	m.driver.Do(func() {
		if m.cfg.Log != nil {
			m.cfg.Log.Warn("failed to subscribe framework", "from", r.RemoteAddr, "why", way)
		}
	})
	return api.Errorf(http.StatusNotImplemented, "%s", way)
}

// New returns the handler of the master API, which every node serves. extra holds the routes of
// the daemon's features. New registers metrics in set, so it must be called only once per metric set.
func New(cfg api.Config, g *gateway.Gateway, v Views, files *files.Files, set *metrics.Set, extra []feature.Route) http.Handler {
	m := &masterAPI{cfg: cfg, gateway: g, views: v, files: files, metrics: set, answers: encode.NewResponseBuilder()}
	mux := api.NewRouter()
	mux.Endpoint("POST /api/v1/scheduler", feature.Deployers, m.scheduler)
	mux.Endpoint("POST /api/v1", feature.Everyone, m.call)
	mux.Endpoint("GET /state", feature.Everyone, m.read("/state", m.state))
	mux.Endpoint("GET /state-summary", feature.ClusterReaders, m.read("", m.summary))
	mux.Endpoint("GET /slaves", feature.Everyone, m.read("/slaves", m.slaves))
	mux.Endpoint("GET /frameworks", feature.ClusterReaders, m.read("/frameworks", m.frameworks))
	mux.Endpoint("GET /tasks", feature.Everyone, m.read("", m.tasks))
	mux.Endpoint("GET /roles", feature.ClusterReaders, m.read("", m.roles))
	mux.Endpoint("GET /redirect", feature.Everyone, m.redirect)
	mux.Endpoint("POST /teardown", feature.Deployers, m.teardown)
	mux.Endpoint("GET /quota", feature.ClusterReaders, m.quota)
	mux.Route("/quota/{role...}", feature.Admins, m.quota)
	mux.Endpoint("GET /weights", feature.ClusterReaders, m.weights)
	mux.Endpoint("GET /maintenance/schedule", feature.ClusterReaders, m.maintenanceSchedule)
	mux.Endpoint("GET /maintenance/status", feature.ClusterReaders, m.maintenanceStatus)
	mux.Route("/machine/down", feature.Admins, m.machines(startMaintenance))
	mux.Route("/machine/up", feature.Admins, m.machines(stopMaintenance))
	for path, call := range conversions {
		mux.Endpoint("POST "+path, feature.ClusterDeployers, m.convert(call))
	}
	mux.Route("/mesos.scheduler.Call", feature.Admins, m.oldDriver)
	mux.Route("GET /muster/v1/explain", feature.Everyone, m.explain)
	mux.Route("POST /muster/v1/kill", feature.Deployers, m.kill)
	mux.Route("GET /hierarchical-allocator(1)/offer_constraints_debug", feature.ClusterReaders, m.constraintsDebug)
	mux.Endpoint("GET /files/debug", feature.ClusterReaders, cfg.RequireEndpointACL("/files/debug", func(w http.ResponseWriter, r *http.Request) error {
		return api.WriteValue(w, r, files.VirtualPaths())
	}))
	mux.Endpoint("GET /registrar(1)/registry", feature.ClusterReaders, m.read("", m.registry))
	api.DaemonEndpoints(mux, cfg, set, extra)
	files.Routes(mux)
	mux.Help(api.SharedEndpoints, api.MasterEndpoints)
	mux.Fallback(pagesOr(api.NotFound), "part of this node's agent API", cfg.Flags["agent_api"], api.AgentEndpoints)
	g.RegisterMetrics(set)
	set.Gauge("master/operator_event_stream_subscribers", func() float64 { return float64(m.subscribers.count()) })
	if cfg.Confined != nil {
		cfg.Access = m.routeByTrust
	}
	return api.NormalizePaths("/master", openPages(cfg, api.RequireAuth(cfg, "mesos-master-readwrite", mux)))
}

// pagesOr serves the web UI and passes all other requests to next.
func pagesOr(next http.HandlerFunc) http.Handler {
	pages := ui.Handler()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ui.IsStaticFile(r) {
			pages.ServeHTTP(w, r)
			return
		}
		next(w, r)
	})
}

// openPages serves the web UI's static files without authentication, so that users can load the login page.
func openPages(cfg api.Config, guarded http.Handler) http.Handler {
	open := pagesOr(guarded.ServeHTTP)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cfg.Authenticates() {
			open.ServeHTTP(w, r)
		} else {
			guarded.ServeHTTP(w, r)
		}
	})
}

// read returns a handler for a read-only JSON endpoint. The handler calls build with the cluster view to write the
// response.
//
// kind is the cache key of the response. Caching is skipped if kind is "", if the request has a query, or if ACLs hide
// anything from the caller.
func (m *masterAPI) read(kind string, build func(*encode.Writer, *http.Request, *view.View) error) api.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		kind := kind
		if r.URL.RawQuery != "" {
			kind = ""
		}
		body, done, err := m.encodeView(r, kind, func(e *encode.Cache, v *view.View) ([][]byte, error) {
			out := encode.Writer{PartCache: e}
			err := build(&out, r, v)
			return out.Chunks(), err
		})
		if err != nil {
			return err
		}
		defer done()
		return api.WriteJSON(w, r, body...)
	}
}

// encodeView waits until no other response is being encoded, and then calls write with the current view. If there is no
// leader, it waits for one first, so that it does not block other requests during an election.
func (m *masterAPI) encodeView(r *http.Request, kind string, write func(*encode.Cache, *view.View) ([][]byte, error)) (body [][]byte, done func(), err error) {
	ctx := r.Context()
	if _, err := snapshot(ctx, m.views); err != nil {
		return nil, nil, err
	}
	if see := m.cfg.Visibility(r); !see.Unrestricted() {
		kind = ""
	} else if kind != "" && see.Masked() {
		kind += " masked" // requests of one kind share their response
	}
	return m.answers.Build(ctx, kind, func(e *encode.Cache) ([][]byte, error) {
		v, err := snapshot(ctx, m.views)
		if err != nil {
			return nil, err
		}
		return write(e, v)
	})
}

// snapshot returns the current view of the cluster.
func snapshot(ctx context.Context, v Views) (s *view.View, err error) {
	err = whileArriving(ctx, func(ctx context.Context) (err error) {
		s, err = v.Snapshot(ctx)
		return err
	})
	return s, err
}

// whileArriving calls read with a timeout of readWait. It retries as long as the view is still being transferred, which
// can take a long time for a large view on a slow link.
func whileArriving(ctx context.Context, read func(context.Context) error) error {
	for {
		turn, cancel := context.WithTimeoutCause(ctx, readWait, gateway.ErrNoLeader)
		err := read(turn)
		cancel()
		if !errors.Is(err, link.ErrViewPending) || ctx.Err() != nil {
			return err
		}
	}
}

// redirect redirects to the leader, as Mesos masters do, although every node serves every endpoint. It redirects to
// this node if there is no leader, or if the leader listens only on loopback and the client is remote.
func (m *masterAPI) redirect(w http.ResponseWriter, r *http.Request) error {
	to := cmp.Or(r.Host, m.cfg.Flags["api"])
	if m.cfg.Leader != nil {
		client, _ := netip.ParseAddrPort(r.RemoteAddr) // a request from the mesh has no IP address
		address := m.cfg.Leader(client.Addr().Unmap())
		if at, err := netip.ParseAddrPort(address); err == nil && (!at.Addr().IsLoopback() || addressedAtLoopback(to)) {
			to = address
		}
	}
	w.Header().Set("Location", "//"+to)
	api.WriteBody(w, http.StatusTemporaryRedirect, api.TextPlain, nil)
	return nil
}

// addressedAtLoopback reports whether the client used a loopback address.
func addressedAtLoopback(host string) bool {
	at, err := netip.ParseAddrPort(host)
	return err == nil && at.Addr().IsLoopback()
}

// maxForm is the maximum size of a form, in bytes.
const maxForm = 64 << 10

// teardown serves POST /teardown with frameworkId=…, which removes a framework. The Content-Type is ignored.
func (m *masterAPI) teardown(w http.ResponseWriter, r *http.Request) error {
	form, err := readForm(w, r)
	if err != nil {
		return err
	}
	id := cmp.Or(form.Get("frameworkId"), r.URL.Query().Get("frameworkId"))
	if id == "" {
		return api.Errorf(http.StatusBadRequest, "Missing 'frameworkId' query parameter")
	}
	call := &master.Call{Type: master.Call_TEARDOWN.Enum(), Teardown: &master.Call_Teardown{FrameworkId: &mesos.FrameworkID{Value: new(id)}}}
	return m.operate(w, r, call)
}

// operate forwards a call from a pre-v1 endpoint to the leader. It replaces status 202 with 200, as the pre-v1
// endpoints require.
func (m *masterAPI) operate(w http.ResponseWriter, r *http.Request, call *master.Call) error {
	reply, err := m.gateway.OperatorCall(r.Context(), feature.Principal(r), &protocol.Operate{Call: call})
	if err != nil {
		return err
	}
	if reply.Code/100 == 2 {
		reply.Code = http.StatusOK
	}
	writeReply(w, reply)
	return nil
}

// readForm parses the body of a POST as a form, regardless of its Content-Type.
func readForm(w http.ResponseWriter, r *http.Request) (url.Values, error) {
	if err := api.AllowMethods(w, r, http.MethodPost); err != nil {
		return nil, err
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxForm))
	if err != nil {
		return nil, api.Errorf(http.StatusBadRequest, "Failed to read request body: %v", err)
	}
	form, err := url.ParseQuery(string(body))
	if err != nil {
		return nil, api.Errorf(http.StatusBadRequest, "Unable to decode query string: %v", err)
	}
	return form, nil
}
