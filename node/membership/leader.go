package membership

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"muster/consensus"
	"muster/node/feature"
	"muster/node/peers"
	"muster/node/replacement"
	"muster/node/tlscert"
	"muster/node/users"
	"muster/offers/registry"
	"muster/p2p"
)

// Config holds the dependencies of a Leader. All fields are required.
type Config struct {
	Terms  *feature.Terms
	Client feature.Client
	Mesh   *p2p.Mesh
	Quorum Quorum
	Peers  *peers.Peers
	Master Master
	Users  Users
	Log    *slog.Logger

	// ClusterNames returns the cluster's DNS names from the replicated state.
	ClusterNames func() ([]string, error)
	// CheckDemotion returns an error if an agent has work that must stay on a node that may vote.
	CheckDemotion func(ctx context.Context, agent string) error
	// RejectAnonymous requires the node's root token in a cluster without users.
	RejectAnonymous func(feature.Handler) feature.Handler
}

// Quorum is the part of consensus.Quorum that manages membership. Writes go through the term instead.
type Quorum interface {
	Status() consensus.Status
	State() *registry.State
	RemoveMember(ctx context.Context, peer string) error
	RemovalTimeout() time.Duration
}

// Master receives the committed operations that affect its agents.
type Master interface{ NotifyCommitted(*registry.Op) }

// Users supplies the digest of the users, which is part of the leader's announcement, and records issuers.
type Users interface {
	Digest(term uint64) []byte
	Issue(*http.Request, users.IssueRequest) error
	Store() *users.Store
}

// Leader is the feature.Feature for members, join tokens, the CA and snapshots.
type Leader struct {
	terms  *feature.Terms
	client feature.Client
	mesh   *p2p.Mesh
	quorum Quorum
	peers  *peers.Peers
	master Master
	users  Users
	log    *slog.Logger

	joiningNames   sync.Map // lower-case names of the nodes that are being admitted
	tlsNames       tlsNames
	tlsAuthorities tlscert.CACache
	assigning      sync.Mutex // serializes changes of pools and labels
	certifyLimit   feature.MemberLimit
	rejoinLimit    feature.MemberLimit

	replacements     *feature.Table[replacement.Record]
	replacementGrace sync.Map // *replacement.Grace by the old member's peer ID; used within updates of replacements

	tokenAddresses *feature.Table[[]string] // by token ID
	promotions     *feature.Table[promotion]

	clusterNames    func() ([]string, error)
	rejectAnonymous func(feature.Handler) feature.Handler
	checkDemotion   func(ctx context.Context, agent string) error
}

// New returns a Leader.
func New(cfg Config) *Leader {
	return &Leader{
		terms: cfg.Terms, client: cfg.Client, mesh: cfg.Mesh, quorum: cfg.Quorum, peers: cfg.Peers,
		master: cfg.Master, users: cfg.Users, log: cfg.Log,
		tlsNames:        tlsNames{directory: cfg.Mesh.Directory()},
		checkDemotion:   cfg.CheckDemotion,
		replacements:    feature.NewTable[replacement.Record](cfg.Terms, replacement.Store),
		tokenAddresses:  feature.NewTable[[]string](cfg.Terms, tokenAddressesStore),
		clusterNames:    cfg.ClusterNames,
		promotions:      feature.NewTable[promotion](cfg.Terms, promotionStore),
		rejectAnonymous: cfg.RejectAnonymous,
	}
}

// Routes implements feature.Feature.
func (l *Leader) Routes() []feature.Route {
	return slices.Concat(l.tokenRoutes(), l.memberRoutes(), l.demotionRoutes(), l.authorityRoutes(), []feature.Route{
		l.promotionRoute(),
		{Pattern: "GET " + RegistryPath, Handle: feature.JSON(l.saveRegistry), Audit: feature.AuditAlways}, // has the CA key
		{
			Pattern: "POST " + certifyPath, Handle: l.certifyLimit.WrapConfined(feature.JSONBody(l.certify)),
			Audience: feature.Members, Forwarders: feature.AnyMember, AllowConfined: true,
		},
	})
}

// Lead implements feature.Feature.
func (l *Leader) Lead(t *feature.Term) {
	l.replacementGrace.Clear()
	t.OnCommit(func(op *registry.Op) {
		if op.GetRemoveMember() != nil {
			l.master.NotifyCommitted(op) // removes the member's agent
		}
	})
	t.OnCommit(l.notifyAssignments)
	t.Go(l.maintenanceLoop)
}

// Gauges implements feature.Feature.
func (*Leader) Gauges(func(string, float64)) {}

// maintenanceLoop runs during a term. It advances any CA rotation, readmits members that are missing from the
// replicated state after a disaster recovery, and removes temporary members that have disappeared.
func (l *Leader) maintenanceLoop(ctx context.Context) {
	warn := func(message string, err error) {
		if err != nil && ctx.Err() == nil && !errors.Is(err, feature.ErrNotLeading) {
			l.log.Warn(message, "err", err)
		}
	}
	tick := time.NewTicker(authorityTick)
	defer tick.Stop()
	var missed absences
	for elected := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		warn("failed to advance the CA rotation", l.advanceRotation(ctx, time.Since(elected) < recentlySeen))
		warn("failed to readmit a member that joined before the recovery", l.readmitLostMembers(ctx))
		warn("failed to repeat a demotion from before the recovery", l.repeatLostDemotions(ctx))
		warn("failed to remove a temporary member", l.removeVanishedMembers(ctx, &missed))
	}
}
