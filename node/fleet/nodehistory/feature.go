package nodehistory

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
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
	// maxRemoved limits the records of removed members.
	maxRemoved = 200
)

// Config connects the feature to the daemon. All fields are required.
type Config struct {
	Terms   *feature.Terms
	Observe func(peer string) Observation
	Changed func() <-chan struct{}        // the channel is closed when an Observation may have changed
	Down    func() map[string]Observation // the members that do not respond, by peer ID
	// Leadership returns the term of the leader, or 0 if there is none, and whether this node was last a voter.
	Leadership func() (term uint64, isVoter bool)
	Client     feature.Client
	Log        *slog.Logger
}

// Feature stores the history of all members while this node leads.
type Feature struct {
	cfg   Config
	table *feature.Table[record] // by peer ID

	mu        sync.Mutex
	sightings map[string]time.Time // see takeSightings
}

// New returns the feature.
func New(cfg Config) *Feature {
	return &Feature{cfg: cfg, table: feature.NewTable[record](cfg.Terms, Store), sightings: map[string]time.Time{}}
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "GET " + apitypes.NodeHistoryPath, Handle: feature.JSON(f.serveHistory),
		Audience: feature.ClusterReaders, Protocol: feature.Services, Forwarders: feature.AnyMember,
	}, {
		Pattern: "POST " + sightingsPath, Handle: feature.JSONBody(f.serveSightings), Audience: feature.Members,
	}}
}

func (f *Feature) serveHistory(r *http.Request) (any, error) {
	peer := r.URL.Query().Get("peer")
	if peer == "" {
		return nil, feature.Errorf(http.StatusBadRequest, "peer: expected the peer ID of a node")
	}
	stored, _, err := f.table.Get(peer)
	events := []apitypes.NodeEvent{}
	for _, e := range slices.Backward(stored.recent(time.Now())) {
		events = append(events, e.NodeEvent)
	}
	return apitypes.NodeHistory{Events: events}, err
}

// OfflineSince returns the start of each ongoing outage, by peer ID.
func (f *Feature) OfflineSince() (map[string]time.Time, error) {
	records, err := f.table.List()
	since := map[string]time.Time{}
	for peer, r := range records {
		if i := slices.IndexFunc(r.Events, isOngoing); i >= 0 && r.Removed.IsZero() {
			since[peer] = r.Events[i].Time
		}
	}
	return since, err
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	f.takeSightings() // they are from an earlier term
	t.Go(f.run)
}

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

// update stores the current observations in the table and in known.
func (f *Feature) update(ctx context.Context, tx *feature.Tx[record], known map[string]record) error {
	members := map[string]string{} // names by peer ID
	f.cfg.Terms.Read(func(s *registry.State) {
		for _, m := range s.Members() {
			members[m.GetPeerId()] = m.GetName()
		}
	})
	serial := time.Now().UnixMilli() // the record with the last serial may have expired
	for _, r := range known {
		serial = max(serial, r.lastSerial())
	}
	expireRemoved(tx, known, members)

	written, sightings := 0, f.takeSightings()
	for peer, name := range members {
		o := f.cfg.Observe(peer)
		o.lostAt = sightings[peer]
		next, changed := known[peer].observe(time.Now(), o, serial+1)
		if !changed && next.Removed.IsZero() && (next.Name == truncate(name) || len(next.Events) == 0) {
			continue
		}
		serial++
		next.Name = truncate(name)
		next.Removed = time.Time{}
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

// expireRemoved marks the records of removed members, and deletes those that are empty, too old or too many.
func expireRemoved(tx *feature.Tx[record], known map[string]record, members map[string]string) {
	now := time.Now().UTC()
	var removed []string
	for peer, r := range known {
		if _, isMember := members[peer]; isMember {
			continue
		}
		if r.Removed.IsZero() {
			r.Removed = now
			known[peer] = r
			tx.Put(peer, r)
		}
		if len(r.Events) == 0 || now.Sub(r.Removed) > retention {
			delete(known, peer)
			tx.Delete(peer)
		} else {
			removed = append(removed, peer)
		}
	}

	slices.SortFunc(removed, func(a, b string) int { return known[a].Removed.Compare(known[b].Removed) })
	for _, peer := range removed[:max(0, len(removed)-maxRemoved)] {
		delete(known, peer)
		tx.Delete(peer)
	}
}
