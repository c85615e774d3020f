package servicemetrics

import (
	"context"
	"encoding/json"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/services"
	"muster/node/netmap"
	"muster/node/network/ingress/traffic"
	"muster/offers/acl"
)

// The routes for Prometheus.
const (
	MetricsPath = "/muster/v1/services/metrics"
	TargetsPath = "/muster/v1/services/targets"
)

// Scheduler is the part of services.Scheduler that the feature uses.
type Scheduler interface {
	App(id string) *definition.App
	TaskVersions(id string) map[string]int
	RecordTraffic(now time.Time, counts []services.TaskTraffic)
}

// Source returns another feature's metrics for the visible services.
type Source func(ctx context.Context, visible func(service string) bool) ([]prometheus.Metric, error)

// Config connects the feature to its node. All fields are required.
type Config struct {
	// Do runs f on the scheduler's goroutine. If it returns an error, f may still run later.
	Do func(ctx context.Context, f func(s Scheduler, now time.Time)) error
	// RequireIngressNode returns an error unless a member may report requests.
	RequireIngressNode func(feature.Sender) error

	Map     func() *netmap.Map // returns the whole network map
	Sources []Source
	ACLs    *acl.Rules
}

// Feature implements feature.Feature.
type Feature struct {
	cfg     Config
	limit   feature.MemberLimit
	leading atomic.Pointer[collector]
}

// New returns the feature.
func New(cfg Config) *Feature {
	return &Feature{cfg: cfg, limit: feature.MemberLimit{Interval: 250 * time.Millisecond}}
}

// Lead implements feature.Feature.
func (f *Feature) Lead(term *feature.Term) {
	c := newCollector(f.cfg)
	f.leading.Store(c)
	term.Go(func(ctx context.Context) {
		defer f.leading.CompareAndSwap(c, nil)
		c.pruneLoop(ctx)
	})
}

// Gauges implements feature.Feature. The metrics of services have their own route.
func (*Feature) Gauges(func(string, float64)) {}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	routes := []feature.Route{
		{Pattern: "GET " + traffic.SummaryPath, Handle: f.onLeader(f.serveSummary)},
		{Pattern: "GET " + MetricsPath, Handle: f.onLeader(f.serveMetrics)},
		{Pattern: "GET " + TargetsPath, Handle: f.onLeader(f.serveTargets)},
	}
	for i := range routes {
		routes[i].Audience = feature.Everyone
		routes[i].Protocol = feature.Services
		routes[i].Forwarders = feature.AnyMember
	}
	return append(routes, feature.Route{
		Pattern: "POST " + traffic.ReportPath, Handle: f.onLeader(f.receiveReport),
		Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		MaxBody: traffic.MaxReportBytes, Audit: feature.AuditNever,
	})
}

func (f *Feature) onLeader(serve func(*collector, http.ResponseWriter, *http.Request) error) feature.Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		c := f.leading.Load()
		if c == nil {
			return feature.ErrNotLeading
		}
		return serve(c, w, r)
	}
}

// grant returns the caller's grant. A principal that is not a user has no group.
func (f *Feature) grant(r *http.Request) acl.Grant {
	g, _ := f.cfg.ACLs.Grant(feature.Principal(r))
	return g
}

func (f *Feature) receiveReport(c *collector, w http.ResponseWriter, r *http.Request) error {
	from := feature.SenderOf(r)
	if err := f.cfg.RequireIngressNode(from); err != nil {
		return err
	}
	if err := f.limit.Allow(from.Peer); err != nil {
		return err
	}

	var report traffic.Report
	if err := json.NewDecoder(r.Body).Decode(&report); err != nil { // a later release may add fields
		return feature.Errorf(http.StatusBadRequest, "report of requests: %w", err)
	}
	if err := report.Validate(); err != nil {
		return feature.Errorf(http.StatusBadRequest, "report of requests: %w", err)
	}
	response, err := c.accept(r.Context(), from.Peer, report)
	if err != nil {
		return err
	}
	return feature.WriteJSON(w, response)
}

func (f *Feature) serveSummary(c *collector, w http.ResponseWriter, r *http.Request) error {
	id := definition.Path(r.URL.Query().Get("id"), "/")
	if id == "/" {
		return feature.Errorf(http.StatusBadRequest, "id: the ID of a service is required")
	}
	if g := f.grant(r); !g.Covers(id) {
		return feature.Errorf(http.StatusForbidden, "You are limited to group %s, which does not contain %.300s", g.Group, id)
	}
	return feature.WriteJSON(w, c.summary(id))
}

// TrackDeletions deletes the history of deleted services, so that a new service with the same ID does not inherit it.
// It does not wait for I/O.
func (f *Feature) TrackDeletions(change services.Change) {
	c := f.leading.Load()
	for id, next := range change {
		if c != nil && next == nil {
			c.deleteService(id)
		}
	}
}
