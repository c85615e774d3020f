package peers

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"sync"

	"muster/node/feature"
	"muster/offers/acl"
)

// ServicesProtocol is the mesh protocol of feature.Services. HTTPProtocol is that of feature.Tell.
const ServicesProtocol = "services/1"

// MaxServicesConns limits the concurrent requests over ServicesProtocol.
const MaxServicesConns = 1024

// Authenticator checks the credentials of clients.
type Authenticator interface {
	Enabled() bool
	Authenticate(*http.Request) (principal string, err error)
}

// ForwarderConfig connects a Forwarder to its node. All fields are required.
type ForwarderConfig struct {
	// Routes returns the routes of all features. It is called once, at the first request.
	Routes func() []feature.Route
	// Leading reports whether this node is the leader and can serve the routes of a protocol.
	Leading func(feature.Protocol) bool
	// RefreshUsers returns an error unless this node's copy of the users is up to date.
	RefreshUsers func(context.Context) error
	Auth         Authenticator
	ACLs         *acl.Rules
	// Access is access.Control's WrapRoute. It applies to the users' requests that confined members forward.
	Access func(*feature.Route, http.Handler) http.Handler
}

// Forwarder takes each request to the node on which its route runs, and enforces the route's declaration there. It
// implements feature.Client.
type Forwarder struct {
	cfg     ForwarderConfig
	cluster cluster
	log     *slog.Logger
	routes  func() []feature.Route
	calls   func() *feature.Mux // the routes, for this daemon's own requests

	confinedRequests feature.MemberLimit
}

// NewForwarder returns the node's Forwarder.
func (p *Peers) NewForwarder(cfg ForwarderConfig) *Forwarder { return newForwarder(p, cfg, p.log) }

func newForwarder(c cluster, cfg ForwarderConfig, log *slog.Logger) *Forwarder {
	f := &Forwarder{cfg: cfg, cluster: c, log: log, routes: sync.OnceValue(cfg.Routes)}
	f.confinedRequests = feature.MemberLimit{Interval: requestInterval, Burst: requestBurst}
	f.calls = sync.OnceValue(func() *feature.Mux {
		mux := feature.NewMux()
		for _, rt := range f.routes() {
			if servesMembers(&rt) && (rt.Protocol == feature.Tell || rt.Audience == feature.Members) {
				mux.Add(withHandler(rt, keepFailure(f.serveOwnCall(&rt))))
			}
		}
		return mux
	})
	return f
}

// ClientRoutes returns the routes of a protocol that clients may use, with handlers that work on any node. The server
// must authenticate requests and apply access.Control.
func (f *Forwarder) ClientRoutes(protocol feature.Protocol) (out []feature.Route) {
	for _, rt := range f.routes() {
		if rt.Audience != feature.Members && rt.Protocol == protocol {
			out = append(out, withHandler(rt, f.serveClient(&rt)))
		}
	}
	return out
}

func withHandler(rt feature.Route, h feature.Handler) feature.Route {
	rt.Handle = h
	return rt
}

func (f *Forwarder) serveClient(rt *feature.Route) feature.Handler {
	serve := f.receive(rt, func(w http.ResponseWriter, r *http.Request) error {
		switch rt.At {
		case feature.OnReceiver:
			return runLimited(rt, w, r)
		case feature.OnNamedNode, feature.OnAllNodes:
			return f.cluster.serveOnNamedNode(rt, w, r)
		}
		if self := feature.SenderOf(r); self.Confined && isRoot(r) && !rt.AllowsConfined(r, self.Peer) {
			return feature.ErrLoginRequired // as the leader would, but also while this node is offline
		}
		// A change continues if the client leaves, so that the audit log records its real outcome.
		return f.serveOnLeader(rt, w, r, rt.MayChange(r) && rt.Audit != feature.AuditAtEnd)
	})
	return func(w http.ResponseWriter, r *http.Request) error {
		return serve(w, feature.WithSender(r, f.cluster.self()))
	}
}

// receive wraps serve in the checks of the node that has authenticated the client.
func (f *Forwarder) receive(rt *feature.Route, serve feature.Handler) feature.Handler {
	if rt.Receive != nil {
		serve = rt.Receive(serve)
	}
	return func(w http.ResponseWriter, r *http.Request) error {
		if rt.At != feature.OnLeader || rt.Protocol == feature.Tell {
			if err := f.authorize(rt, r, feature.Principal(r)); err != nil {
				return err
			}
		}
		return serve(w, r)
	}
}

// authorize applies Route.Authorize.
func (f *Forwarder) authorize(rt *feature.Route, r *http.Request, principal string) (err error) {
	if rt.Authorize != nil {
		err = rt.Authorize(r, principal)
	} else if rt.Audience == feature.Admins {
		err = f.cfg.ACLs.Authorize(principal, acl.ManageCluster)
	}
	return feature.WithDefaultStatus(err, http.StatusForbidden)
}

// runLimited runs a route's handler on this node, with the route's limits on the body and the time.
func runLimited(rt *feature.Route, w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	if rt.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rt.Timeout)
		defer cancel()
	}
	r = r.WithContext(ctx)
	if rt.MaxBody != feature.Unlimited && r.Body != nil && r.Body != http.NoBody {
		r.Body = http.MaxBytesReader(w, r.Body, cmp.Or(rt.MaxBody, feature.DefaultMaxBody))
	}
	return rt.Handle(w, r)
}
