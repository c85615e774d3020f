package nodesettings

import (
	"context"
	"log/slog"
	"time"

	"muster/isolate/backoff"
	"muster/node/apitypes"
	"muster/node/fleet/interlock"
	"muster/node/fleet/profile"
	"muster/node/fleet/reachapi"
	"muster/node/frameworks/app"
	"muster/node/leader"
	"muster/offers/registry/gate"
)

// Label is the key under which a node publishes Receiver.Revision in the directory.
const Label = "settings"

// Config connects the leader's part to its node. All fields are required.
type Config struct {
	Terms   *leader.Terms
	Client  leader.Client
	Cluster Cluster
	// AssignMembers is the method of admin.Leader.
	AssignMembers func(context.Context, map[string]bool, apitypes.AssignmentChange) ([]apitypes.MemberInfo, error)
	// CheckNewLabelKeys is the method of admin.Leader.
	CheckNewLabelKeys func(labels map[string]string, exceptPeer string) error
	// Definitions returns the services by ID.
	Definitions func(context.Context) (map[string]*app.App, error)
	// RejectAnonymous is the Route.Receive for changes of profiles, which can give tasks root access.
	RejectAnonymous func(leader.Handler) leader.Handler
	// UnreachableAfter is how long a node may be disconnected before its tasks are replaced.
	UnreachableAfter time.Duration
	Log              *slog.Logger
}

// Cluster supplies the facts about nodes that are not replicated.
type Cluster interface {
	// Describe sets each node's Role, Online and Running.
	Describe([]profile.Node)
	// Changed returns a channel that is closed when Online or Running may have changed.
	Changed() <-chan struct{}
}

// Feature is the leader's part.
type Feature struct {
	Interlock interlock.Interlock // must not change once a term has begun

	cfg      Config
	profiles *leader.Table[profile.Profile] // by name
	records  *leader.Table[profile.Record]  // by peer ID
	wake     chan struct{}                  // capacity 1
}

// New returns the leader's part.
func New(cfg Config) *Feature {
	return &Feature{
		cfg: cfg, wake: make(chan struct{}, 1),
		profiles: leader.NewTable[profile.Profile](cfg.Terms, "settings-profiles", gate.V4),
		records:  leader.NewTable[profile.Record](cfg.Terms, "settings-nodes", gate.V4),
	}
}

// Routes implements leader.Feature.
func (f *Feature) Routes() []leader.Route {
	const named = profile.ProfilesPath + "/{name}"
	routes := []leader.Route{
		{Pattern: "GET " + profile.ProfilesPath, Handle: leader.JSON(f.serveList)},
		{Pattern: "PUT " + named, Handle: leader.JSONBody(f.servePut), DryRun: true, Receive: f.cfg.RejectAnonymous},
		{Pattern: "PATCH " + named, Handle: leader.JSONBody(f.servePatch), DryRun: true, Receive: f.cfg.RejectAnonymous},
		{Pattern: "DELETE " + named, Handle: leader.JSON(f.serveDelete), DryRun: true, Receive: f.cfg.RejectAnonymous},
		{Pattern: "GET " + profile.RolloutPath, Handle: leader.JSON(f.serveRollout)},
		{Pattern: "POST " + profile.RolloutPath + "/retry", Handle: leader.JSONBody(f.serveRetry)},
		{Pattern: "POST " + profile.RolloutPath + "/skip", Handle: leader.JSONBody(f.serveSkip)},
		{Pattern: "PATCH /muster/v1/members", Handle: leader.JSONBody(f.serveAssign), Timeout: time.Minute},
		{Pattern: "GET " + reachapi.MembersPath, Handle: leader.JSON(f.serveAssignments)},
		{
			Pattern: "POST " + reachapi.Path, Handle: leader.JSONBody(f.serveReach), MaxBody: maxProposalSize,
			Timeout: time.Minute, Audit: leader.AuditNever,
		},
	}
	for i := range routes {
		routes[i].Forwarders = leader.Operators
	}
	return routes
}

// Gauges implements leader.Feature. Failures are exported as problems.
func (*Feature) Gauges(func(string, float64)) {}

func (f *Feature) wakeRollout() { backoff.Wake(f.wake) }
