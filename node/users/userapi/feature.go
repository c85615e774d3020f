package userapi

import (
	"context"
	"encoding/json"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/link"
	"muster/node/users"
	"muster/node/users/auth"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/directory"
)

// Config holds the dependencies of a Feature. All fields are required.
type Config struct {
	Terms   *feature.Terms
	Client  feature.Client
	Mesh    *p2p.Mesh
	Callers *auth.Authenticator
	ACLs    *acl.Rules
	Views   *link.Views
	Master  interface{ NotifyCommitted(*registry.Op) } // authorizes frameworks against its own copy of the users
	Log     *slog.Logger

	RootTokenFile string

	// InaccessibleVariableBytes returns the field of that name in a users.Review, for a user's new grant.
	InaccessibleVariableBytes func(name string, g acl.Grant) (int64, error)
}

// Feature is the feature.Feature for users and their API tokens.
type Feature struct {
	cfg     Config
	store   *users.Store
	changes atomic.Uint64 // number of committed changes to users
	changed chan struct{} // signaled after each of them; capacity 1
	sum     atomic.Pointer[cachedSum]
}

type cachedSum struct {
	term, changes uint64
	sum           []byte
}

// New returns a Feature.
func New(cfg Config) *Feature {
	if cfg.Mesh.Certificate().Secured { // a new member has no copy of the users yet
		cfg.Callers.Users.MarkSecured()
	}
	return &Feature{cfg: cfg, store: users.NewStore(cfg.Terms, policy{cfg}), changed: make(chan struct{}, 1)}
}

// Store returns the users in the replicated state.
func (f *Feature) Store() *users.Store { return f.store }

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	t.OnCommit(f.observeCommit)
	f.adoptSecured()
}

// adoptSecured makes the leader enforce a secured cluster's rules without waiting for its own copy of the users.
func (f *Feature) adoptSecured() {
	var secured bool
	if f.cfg.Terms.Read(func(s *registry.State) { secured = s.Secured() }); secured {
		f.cfg.Callers.Users.MarkSecured()
	}
}

// Gauges reports whether this node's copy of the users is outdated, and the number of failed logins.
func (f *Feature) Gauges(emit func(string, float64)) {
	stale := 0.0
	if f.cfg.Callers.Users.Stale() {
		stale = 1
	}
	emit("users/stale", stale)
	emit("users/failed_logins", float64(f.cfg.Callers.Failures()))
}

// Changed is signaled when this node, as the leader, must announce changed users.
func (f *Feature) Changed() <-chan struct{} { return f.changed }

// observeCommit passes a committed change of users to the master and to the other nodes.
func (f *Feature) observeCommit(op *registry.Op) {
	isUser := func(e *registry.Entry) bool { return e.GetStore() == acl.UsersStore }
	if !slices.ContainsFunc(op.UpdatedEntries(), isUser) {
		return
	}
	f.adoptSecured()
	f.cfg.Master.NotifyCommitted(op)
	f.changes.Add(1)
	backoff.Wake(f.changed)
}

// Digest returns the digest of the users in a Raft term. It is cached, because it is part of every announcement.
func (f *Feature) Digest(term uint64) []byte {
	changes := f.changes.Load()
	cached := f.sum.Load()
	if cached == nil || cached.term != term || cached.changes != changes {
		cached = &cachedSum{term, changes, users.Digest(f.encodedUsers())}
		f.sum.Store(cached)
	}
	return cached.sum
}

func (f *Feature) encodedUsers() []byte {
	var entries map[string][]byte
	f.cfg.Terms.Read(func(s *registry.State) { entries = s.Entries(acl.UsersStore) })
	return users.Encode(entries)
}

// Follow keeps this node's copy of the users up to date. Fetches run in wg, and are spread out in a large cluster.
func (f *Feature) Follow(ctx context.Context, wg *sync.WaitGroup) {
	l, _ := f.cfg.Mesh.Directory().Leadership()
	f.cfg.Callers.Users.Follow(ctx, wg, l.UsersSum, f.fetch, func() time.Duration {
		if size := f.cfg.Mesh.Directory().Size(); size > directory.SmallCluster && l.Leader != f.cfg.Mesh.ID() {
			return rand.N(time.Duration(size) * time.Millisecond)
		}
		return 0
	})
}

// Refresh returns an error unless it can bring this node's copy of the users up to date. The leader's own copy lags
// briefly after each change.
func (f *Feature) Refresh(ctx context.Context) error {
	if replica := f.cfg.Callers.Users; replica.Stale() {
		if err := replica.Sync(ctx, f.fetch); err != nil && replica.Stale() {
			return err
		}
	}
	return nil
}

func (f *Feature) fetch(ctx context.Context) ([]byte, error) {
	return feature.Call[json.RawMessage](ctx, f.cfg.Client, feature.Request{Method: http.MethodGet, Path: tablePath}, nil)
}
