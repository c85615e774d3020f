package secrets

import (
	"context"
	"log/slog"
	"slices"

	"muster/consensus"
	"muster/isolate/secret"
	"muster/node/feature"
	"muster/node/master/agentguard"
	"muster/node/secrets/catalog"
	"muster/offers/acl"
	"muster/offers/registry"
	"muster/p2p"
	"muster/p2p/directory"
	"muster/p2p/identity"
)

// DirLabel is the label in which a node publishes whether it has a secret_dir: "yes" or "no".
const DirLabel = "secret-dir"

// Config holds the dependencies of a Feature.
type Config struct {
	IdentityDir string
	Terms       *feature.Terms
	Client      feature.Client
	Mesh        *p2p.Mesh
	Quorum      Quorum
	ACLs        *acl.Rules
	Cache       *secret.Cache // nil if this node's tasks cannot use cluster secrets
	// Consumers returns the schedulers. They depend on the Store, so New does not call it.
	Consumers func() Consumers
	// SnapshotSecret returns the name of the snapshot schedule's secret, or "".
	SnapshotSecret func() (string, error)
	// Placement returns the work that leaders have placed on a node.
	Placement func(ctx context.Context, peer string) agentguard.Placement
	Log       *slog.Logger
}

// Quorum reports the voters and standbys. consensus.Quorum implements it.
type Quorum interface {
	Status() consensus.Status
	Changed() <-chan struct{}
}

// Feature is the feature.Feature for secrets and configs.
type Feature struct {
	*Store
	node Config
}

// New returns a Feature, and connects this node's tasks and encrypted tables to it.
func New(cfg Config) (*Feature, error) {
	nodeKey, _, err := identity.EnsureKey(cfg.IdentityDir)
	if err != nil {
		return nil, err
	}
	f := &Feature{node: cfg, Store: newStore(storeConfig{
		Self: string(cfg.Mesh.ID()), NodeKey: nodeKey, Terms: cfg.Terms,
		Members: meshMembers{cfg.Quorum, cfg.Client, cfg.Mesh.Directory()}, Consumers: cfg.Consumers, Log: cfg.Log,
		SnapshotSecret: cfg.SnapshotSecret,
	})}
	cfg.Terms.SetKeys(f.Store)
	if cfg.Cache != nil {
		err = cfg.Cache.Connect(nodeKey, f.fetchGranted)
	}
	return f, err
}

// Routes implements feature.Feature.
func (f *Feature) Routes() []feature.Route {
	return slices.Concat(
		itemAPI{f.Store, f.node.ACLs, catalog.Secret}.routes(),
		itemAPI{f.Store, f.node.ACLs, catalog.Config}.routes(),
		f.keyRoutes(),
		[]feature.Route{{
			Pattern: "POST " + redeemPath, Handle: feature.JSONBody(f.serveRedeem),
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		}},
	)
}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	t.Go(func(ctx context.Context) { f.followQuorum(ctx, f.node.Quorum.Changed) })
	f.encryptPlainRecords(t)
}

// Gauges reports whether this node leads without the cluster key.
func (f *Feature) Gauges(emit func(string, float64)) {
	locked := 0.0
	if !f.node.Terms.Current().Ended() && f.Locked() {
		locked = 1
	}
	emit("secrets/locked", locked)
}

// HasSecretDir reports whether some member may have a secret_dir.
func (f *Feature) HasSecretDir() bool {
	members := 0
	f.node.Terms.Read(func(s *registry.State) { members = len(s.Members()) })
	nodes := f.node.Mesh.Directory().Nodes()
	return len(nodes) < members ||
		slices.ContainsFunc(nodes, func(d directory.Node) bool { return d.Labels[DirLabel] != "no" })
}
