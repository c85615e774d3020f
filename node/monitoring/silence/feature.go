package silence

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/fleet/selector"
	"muster/node/problems"
	"muster/node/users"
	"muster/offers/acl"
)

const pruneInterval = time.Minute

// Scope matches the problems that satisfy all of its non-empty fields.
type Scope struct {
	Kind     problems.Kind     `json:"kind,omitempty"`
	Service  string            `json:"service,omitempty"` // a service or group; only a group if it ends with a slash
	Selector selector.Selector `json:"selector,omitzero"`

	// A request may name a job or a framework's ID instead of a service. The leader then stores their problems'
	// owner in Service.
	Job       string `json:"job,omitempty"`
	Framework string `json:"framework,omitempty"`
}

// Silence is a stored silence.
type Silence struct {
	ID string `json:"id"`
	Scope
	Comment string    `json:"comment,omitempty"`
	Author  string    `json:"author,omitempty"` // "" without authentication; it gives no rights
	Created time.Time `json:"created"`
	Until   time.Time `json:"until"`
}

// Config connects the feature to the daemon.
type Config struct {
	Terms   *feature.Terms
	ACLs    *acl.Rules // may be nil
	Members func() []selector.Node
	Log     *slog.Logger
}

// Feature stores and serves the silences.
type Feature struct {
	cfg      Config
	silences *feature.Table[Silence] // by ID
	added    chan struct{}           // capacity 1
}

// New returns the feature.
func New(cfg Config) *Feature {
	return &Feature{cfg, feature.NewTable[Silence](cfg.Terms, "silences"), make(chan struct{}, 1)}
}

// Gauges implements feature.Feature.
func (*Feature) Gauges(func(string, float64)) {}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	t.Go(func(ctx context.Context) {
		for ctx.Err() == nil {
			var next <-chan time.Time
			found, err := f.deleteExpired(ctx)
			if err != nil && ctx.Err() == nil {
				f.cfg.Log.Warn("failed to delete expired silences", "err", err)
			}
			if found || err != nil {
				next = time.After(pruneInterval)
			}
			select {
			case <-ctx.Done():
			case <-f.added:
			case <-next:
			}
		}
	})
}

// deleteExpired reports whether there were any silences.
func (f *Feature) deleteExpired(ctx context.Context) (found bool, err error) {
	err = f.silences.Update(ctx, func(tx *feature.Tx[Silence]) error {
		all, err := tx.List()
		for id, s := range all {
			if found = true; !s.Until.After(time.Now()) {
				tx.Delete(id)
			}
		}
		return err
	})
	return found, err
}

// Observe adds the silences to a snapshot.
func (f *Feature) Observe(_ context.Context, into *problems.Snapshot) error {
	all, err := f.silences.List()
	if err != nil {
		return err
	}
	if into.Silences = nil; len(all) == 0 {
		return nil
	}
	members := f.cfg.Members()
	for _, id := range slices.Sorted(maps.Keys(all)) {
		s := all[id]
		into.Silences = append(into.Silences, problems.Silence{
			ID: id, Until: s.Until, Kind: s.Kind, Service: s.Service,
			Nodes: selectNodes(s.Selector, members),
		})
	}
	return nil
}

// Credentials lists the silences for users.Store, so that an admin sees those that a removed user leaves behind.
func (f *Feature) Credentials() (list []users.Credential) {
	all, err := f.silences.List()
	if err != nil {
		f.cfg.Log.Warn("failed to list the silences", "err", err)
	}
	for id, s := range all {
		list = append(list, users.Credential{
			Kind: users.Silence, ID: id, Issuer: s.Author, Holder: s.Scope.String(), Expires: s.Until,
			Command: "muster cluster silence rm " + id,
		})
	}
	return list
}

// selectNodes returns the peer IDs and names of the selected members, or nil if the selector has no conditions.
func selectNodes(s selector.Selector, members []selector.Node) map[string]bool {
	if s.IsZero() {
		return nil
	}
	selected := map[string]bool{}
	for _, n := range members {
		if s.Matches(n) {
			if selected[n.Peer] = true; n.IsCalled(n.Name) { // a name must not stand for another node's peer ID
				selected[n.Name] = true
			}
		}
	}
	return selected
}
