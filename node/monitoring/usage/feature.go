package usage

import (
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"strconv"
	"sync/atomic"

	"muster/node/api/browse"
	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/savings"
	"muster/node/monitoring/usage/recorder"
	"muster/node/problems"
	"muster/offers/acl"
	"muster/offers/view"
	"muster/telemetry/workload"
)

// Config connects the feature to its node. All fields are required.
type Config struct {
	Recorder    *recorder.Recorder
	Client      feature.Client
	ACLs        *acl.Rules
	View        func(context.Context) (*view.View, error)
	Members     func() []browse.Member
	IsConfined  func(peer string) bool
	PlacedTasks func(peer string) map[string][]string                     // task IDs by framework ID
	Definitions func(context.Context) (map[string]*definition.App, error) // by workload ID
	Log         *slog.Logger
}

// Feature implements feature.Feature.
type Feature struct {
	cfg     Config
	limit   feature.MemberLimit
	leading atomic.Pointer[collector]
}

// New returns the feature.
func New(cfg Config) *Feature { return &Feature{cfg: cfg} }

// Lead implements feature.Feature.
func (f *Feature) Lead(term *feature.Term) {
	c := newCollector(f.cfg, term)
	f.leading.Store(c)
	term.Go(func(ctx context.Context) {
		defer f.leading.CompareAndSwap(c, nil)
		c.runCheckpoints(ctx)
	})
}

// Gauges implements feature.Feature. The Recorder has the metrics.
func (*Feature) Gauges(func(string, float64)) {}

// maxReport is the size in bytes of a full history of recorder.MaxWorkloads.
const maxReport = 12 << 20

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "GET " + savings.Path, Handle: feature.JSON(f.serveSavings),
		Audience: feature.Everyone, Protocol: feature.Services, Forwarders: feature.AnyMember,
	}, {
		Pattern: "POST " + recorder.ReportPath, Handle: f.limit.WrapConfined(feature.JSON(f.receiveReport)),
		Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		MaxBody: maxReport, Audit: feature.AuditNever,
	}, {
		Pattern: "GET " + recorder.ReportPath, Handle: feature.JSON(f.serveReport),
		At: feature.OnNamedNode, Audience: feature.Members,
	}}
}

func (f *Feature) serveReport(r *http.Request) (any, error) {
	since, err := strconv.ParseInt(cmp.Or(r.URL.Query().Get("since"), "0"), 10, 64)
	if err != nil {
		return nil, feature.Errorf(http.StatusBadRequest, "since: %w", err)
	}
	return f.cfg.Recorder.Report(since), nil
}

func (f *Feature) receiveReport(r *http.Request) (any, error) {
	c := f.leading.Load()
	if c == nil {
		return nil, feature.ErrNotLeading
	}
	var report recorder.Report
	if err := json.NewDecoder(r.Body).Decode(&report); err != nil { // a later release may add fields
		return nil, feature.Errorf(http.StatusBadRequest, "usage report: %w", err)
	}
	if err := c.accept(r.Context(), feature.SenderOf(r).Peer, report); err != nil {
		return nil, err
	}
	response := recorder.Response{}
	for _, id := range report.Wanted {
		if _, done := response[id]; !done && report.Days[id] != nil { // accept has removed the workloads of others
			response[id] = c.history(id).Summary()
		}
	}
	return response, nil
}

// History returns the history of one workload. It works only on the leader.
func (f *Feature) History(ctx context.Context, id string) (workload.History, error) {
	c := f.leading.Load()
	if c == nil {
		return nil, feature.ErrNotLeading
	}
	c.refresh(ctx, func(n *nodeUsage) bool { return n.days[id] != nil })
	return c.history(id), nil
}

// Observe is a source of the list of problems.
func (f *Feature) Observe(_ context.Context, s *problems.Snapshot) error {
	c := f.leading.Load()
	if c == nil {
		return feature.ErrNotLeading
	}
	s.Contention = c.contention()
	return nil
}
