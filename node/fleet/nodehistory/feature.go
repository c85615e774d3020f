package nodehistory

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/offers/registry"
)

const (
	// interval is the minimum time between two observations. It also lets the nodes connect to a new leader.
	interval = 10 * time.Second
	// maxBatch limits the records in one Raft entry.
	maxBatch = 100
)

// Config connects the feature to the daemon. All fields are required.
type Config struct {
	Terms   *feature.Terms
	Observe func(peer string) Observation
	Changed func() <-chan struct{} // the channel is closed when an Observation may have changed
	Log     *slog.Logger
}

// Feature stores the history of all members while this node leads.
type Feature struct {
	cfg   Config
	table *feature.Table[record] // by peer ID
}

// New returns the feature.
func New(cfg Config) *Feature {
	return &Feature{cfg: cfg, table: feature.NewTable[record](cfg.Terms, "node-history")}
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "GET " + apitypes.NodeHistoryPath, Handle: feature.JSON(f.serveHistory),
		Audience: feature.ClusterReaders, Protocol: feature.Services, Forwarders: feature.AnyMember,
	}}
}

func (f *Feature) serveHistory(r *http.Request) (any, error) {
	peer := r.URL.Query().Get("peer")
	if peer == "" {
		return nil, feature.Errorf(http.StatusBadRequest, "peer: expected the peer ID of a node")
	}
	stored, _, err := f.table.Get(peer)
	events := append([]apitypes.NodeEvent{}, stored.recent(time.Now())...)
	slices.Reverse(events)
	return apitypes.NodeHistory{Events: events}, err
}

// OfflineSince returns the start of each ongoing outage, by peer ID.
func (f *Feature) OfflineSince() (map[string]time.Time, error) {
	records, err := f.table.List()
	since := map[string]time.Time{}
	for peer, r := range records {
		if i := slices.IndexFunc(r.Events, isOngoing); i >= 0 {
			since[peer] = r.Events[i].Time
		}
	}
	return since, err
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) { t.Go(f.run) }

func (f *Feature) run(ctx context.Context) {
	var known map[string]record // the decoded table; nil if it must be read again
	for backoff.Sleep(ctx, interval) {
		changed := f.cfg.Changed()
		var err error
		if known == nil {
			known, err = f.table.List()
		}
		if err == nil {
			err = f.table.Update(ctx, func(tx *feature.Tx[record]) error { return f.update(ctx, tx, known) })
		}
		if err != nil {
			if known = nil; ctx.Err() == nil {
				f.cfg.Log.Warn("failed to record the history of nodes", "err", err)
			}
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(time.Hour): // to delete old events
		}
	}
}

// update stores the current observations in the table and in known, and deletes the records of removed members.
func (f *Feature) update(ctx context.Context, tx *feature.Tx[record], known map[string]record) error {
	members := map[string]bool{}
	f.cfg.Terms.Read(func(s *registry.State) {
		for _, m := range s.Members() {
			members[m.GetPeerId()] = true
		}
	})
	for peer := range known {
		if !members[peer] {
			delete(known, peer)
			tx.Delete(peer)
		}
	}
	written := 0
	for peer := range members {
		next, changed := known[peer].observe(time.Now(), f.cfg.Observe(peer))
		if !changed {
			continue
		}
		known[peer] = next
		tx.Put(peer, next)
		if written++; written%maxBatch == 0 {
			if err := tx.Commit(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}
