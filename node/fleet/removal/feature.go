package removal

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/problems"
	"muster/offers/registry"
)

const (
	// The time between two observations is at least minInterval, and grows with the number of members.
	minInterval  = time.Second
	intervalEach = 5 * time.Millisecond
	// maxInterval lets the leader retry a failed write.
	maxInterval = time.Minute
	// maxBatch limits the records in one Raft entry.
	maxBatch = 100
)

// Config connects the feature to the daemon. All fields are required.
type Config struct {
	Terms        *feature.Terms
	Members      func() []apitypes.MemberInfo
	Cluster      func() problems.Cluster
	OfflineSince func() (map[string]time.Time, error) // by peer ID
	Observe      func(peer string) Observation
	Changed      func() <-chan struct{} // the channel is closed when an Observation may have changed
	Log          *slog.Logger
}

// Feature stores the members' addresses while this node leads, and serves the preview.
type Feature struct {
	cfg   Config
	table *feature.Table[record] // by peer ID
}

// New returns the feature.
func New(cfg Config) *Feature {
	return &Feature{cfg: cfg, table: feature.NewTable[record](cfg.Terms, "member-addresses")}
}

// Routes implements feature.Feature. Whoever may remove a member may see the preview.
func (f *Feature) Routes() []feature.Route {
	return []feature.Route{{
		Pattern: "GET /muster/v1/members/{peer}/removal", Handle: feature.JSON(f.servePreview),
		Forwarders: feature.OperatorsOrSelf, AllowConfined: true,
	}}
}

func (f *Feature) servePreview(r *http.Request) (any, error) {
	m, err := apitypes.ResolveNode(f.cfg.Members(), apitypes.MemberInfo.Identifiers, r.PathValue("peer"))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", feature.ErrRefused, err)
	}
	e, err := f.collectEvidence()
	if err != nil {
		return nil, err
	}
	cluster := f.cfg.Cluster()
	f.cfg.Terms.Read(func(s *registry.State) { cluster.Security.NotSecured = !s.Secured() })
	return effectsOf(m.Peer, cluster, e), nil
}

// collectEvidence combines the stored records with the current observations, which may not have been stored yet.
func (f *Feature) collectEvidence() (evidence, error) {
	stored, err := f.table.List()
	if err != nil {
		return evidence{}, err
	}
	offlineSince, err := f.cfg.OfflineSince()
	if err != nil {
		return evidence{}, err
	}
	members := f.observeMembers()
	e := evidence{records: observe(stored, members, time.Now()), lastContact: map[string]time.Time{}}
	for peer, o := range members {
		e.lastContact[peer] = slices.MaxFunc([]time.Time{o.joined, o.LastSeen, offlineSince[peer]}, time.Time.Compare)
	}
	return e, nil
}

func (f *Feature) observeMembers() map[string]Observation {
	var members []*registry.AdmitMember
	f.cfg.Terms.Read(func(s *registry.State) { members = s.Members() })
	observed := make(map[string]Observation, len(members))
	for _, m := range members {
		o := f.cfg.Observe(m.GetPeerId())
		o.joined = time.Unix(0, m.GetJoined())
		observed[m.GetPeerId()] = o
	}
	return observed
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) { t.Go(f.run) }

func (f *Feature) run(ctx context.Context) {
	for pause := minInterval; backoff.Sleep(ctx, pause); {
		changed := f.cfg.Changed()
		members := f.observeMembers()
		if err := f.store(ctx, members); err != nil && ctx.Err() == nil {
			f.cfg.Log.Warn("failed to record the addresses of members", "err", err)
		}
		pause = minInterval + time.Duration(len(members))*intervalEach
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(maxInterval):
		}
	}
}

// store updates the records of the members, and deletes the others.
func (f *Feature) store(ctx context.Context, members map[string]Observation) error {
	return f.table.Update(ctx, func(tx *feature.Tx[record]) error {
		stored, err := tx.List()
		if err != nil {
			return err
		}
		written := 0
		for peer, r := range observe(stored, members, time.Now()) {
			tx.Put(peer, r) // the table skips records that have not changed
			written++
			if written%maxBatch == 0 {
				if err := tx.Commit(ctx); err != nil {
					return err
				}
			}
		}
		for peer := range stored {
			if _, isMember := members[peer]; !isMember {
				tx.Delete(peer)
			}
		}
		return nil
	})
}
