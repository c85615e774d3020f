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
	"muster/node/frameworks/app"
	"muster/node/frameworks/savings"
	"muster/node/leader"
	"muster/node/problems"
	"muster/node/usage/recorder"
	"muster/offers/acl"
	"muster/offers/view"
	"muster/telemetry/workload"
)

// Config connects the feature to its node. All fields are required.
type Config struct {
	Recorder     *recorder.Recorder
	Client       leader.Client
	ACLs         *acl.Rules
	View         func(context.Context) (*view.View, error)
	Members      func() []browse.Member
	IsConfined   func(peer string) bool
	RecordsUsage func(agent string) bool
	Definitions  func(context.Context) (map[string]*app.App, error) // by workload ID
	Log          *slog.Logger
}

// Feature implements leader.Feature.
type Feature struct {
	cfg     Config
	limit   leader.MemberLimit
	leading atomic.Pointer[collector]
}

// New returns the feature.
func New(cfg Config) *Feature { return &Feature{cfg: cfg} }

// Lead implements leader.Feature.
func (f *Feature) Lead(term *leader.Term) {
	c := newCollector(f.cfg, term)
	f.leading.Store(c)
	term.Go(func(ctx context.Context) {
		defer f.leading.CompareAndSwap(c, nil)
		c.runCheckpoints(ctx)
	})
}

// Gauges implements leader.Feature. The Recorder has the metrics.
func (*Feature) Gauges(func(string, float64)) {}

// maxReport is the size in bytes of a full history of recorder.MaxWorkloads.
const maxReport = 12 << 20

// Routes implements leader.Feature.
func (f *Feature) Routes() []leader.Route {
	return []leader.Route{{
		Pattern: "GET " + savings.Path, Handle: leader.JSON(f.serveSavings),
		Audience: leader.Everyone, Protocol: leader.Services, Forwarders: leader.AnyMember,
	}, {
		Pattern: "POST " + recorder.ReportPath, Handle: f.limit.WrapConfined(leader.JSON(f.receiveReport)),
		Audience: leader.Members, Forwarders: leader.AnyMember, AllowConfined: true,
		MaxBody: maxReport, Audit: leader.AuditNever,
	}, {
		Pattern: "GET " + recorder.ReportPath, Handle: leader.JSON(f.serveReport),
		At: leader.OnNamedNode, Audience: leader.Members,
	}}
}

func (f *Feature) serveReport(r *http.Request) (any, error) {
	since, err := strconv.ParseInt(cmp.Or(r.URL.Query().Get("since"), "0"), 10, 64)
	if err != nil {
		return nil, leader.Errorf(http.StatusBadRequest, "since: %w", err)
	}
	return f.cfg.Recorder.Report(since), nil
}

func (f *Feature) receiveReport(r *http.Request) (any, error) {
	c := f.leading.Load()
	if c == nil {
		return nil, leader.ErrNotLeading
	}
	var report recorder.Report
	if err := json.NewDecoder(r.Body).Decode(&report); err != nil { // a later release may add fields
		return nil, leader.Errorf(http.StatusBadRequest, "usage report: %w", err)
	}
	if err := c.accept(r.Context(), leader.SenderOf(r).Peer, report); err != nil {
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
		return nil, leader.ErrNotLeading
	}
	c.refresh(ctx, func(n *nodeUsage) bool { return n.days[id] != nil })
	return c.history(id), nil
}

// Observe is a source of the list of problems.
func (f *Feature) Observe(_ context.Context, s *problems.Snapshot) error {
	c := f.leading.Load()
	if c == nil {
		return leader.ErrNotLeading
	}
	s.Contention = c.contention()
	return nil
}
