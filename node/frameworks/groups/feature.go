package groups

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"muster/node/feature"
	"muster/node/frameworks/placement"
	"muster/offers/acl"
	"muster/offers/allocator"
	"muster/offers/registry"
	"muster/offers/tenant"
)

// Config connects the Feature to its node. All fields are required.
type Config struct {
	Terms      *feature.Terms
	Client     feature.Client
	ACLs       *acl.Rules
	Secured    func() bool
	HasLeader  func() bool
	Schedulers []string // the schedulers that share the quotas
	Log        *slog.Logger

	Shares   func() (allocator.Competitors, bool) // false if the master has not responded
	Demand   func(context.Context) ([]placement.Demand, error)
	Hostname func(agent string) string

	// RequireBridge returns an error if a service or job of a group uses another network than the bridge.
	RequireBridge func(ctx context.Context, group string) error
}

// Feature manages the settings of groups. It is safe for concurrent use.
type Feature struct {
	cfg   Config
	table *feature.Table[tenant.Settings]

	mu        sync.Mutex
	directory func() tenant.Directory // decodes the replicated state once; replaced when that changes
	ledger    *tenant.Ledger
}

// New returns the Feature.
func New(cfg Config) *Feature {
	f := &Feature{cfg: cfg, table: feature.NewTable[tenant.Settings](cfg.Terms, tenant.Store)}
	f.invalidate()
	return f
}

// Lead prepares a term. It must be called before the schedulers start.
func (f *Feature) Lead(term *feature.Term) {
	f.invalidate()
	term.OnCommit(func(op *registry.Op) {
		if slices.ContainsFunc(op.UpdatedEntries(), func(e *registry.Entry) bool {
			return e.GetStore() == tenant.Store || e.GetStore() == acl.UsersStore || e.GetStore() == tenant.ImageStore
		}) {
			f.invalidate()
		}
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ledger = tenant.NewLedger(new(sync.Mutex), f.cfg.Schedulers...)
}

func (f *Feature) invalidate() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.directory = sync.OnceValue(func() tenant.Directory {
		var settings, users, images map[string][]byte
		f.cfg.Terms.Read(func(s *registry.State) {
			settings, users, images = s.Entries(tenant.Store), s.Entries(acl.UsersStore), s.Entries(tenant.ImageStore)
		})
		d := tenant.NewDirectory(tenant.Decode(settings), acl.Grants{}.With(users))
		d.Pushed = tenant.PushedImages{}.With(images)
		return d
	})
}

// Directory returns the cluster's tenants. It is current only on the leader.
func (f *Feature) Directory() tenant.Directory {
	f.mu.Lock()
	read := f.directory
	f.mu.Unlock()
	d := read()
	d.Secured = f.cfg.Secured()
	return d
}

// Ledger returns the ledger of this node's latest term.
func (f *Feature) Ledger() *tenant.Ledger {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ledger
}
