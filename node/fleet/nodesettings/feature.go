package nodesettings

import (
	"context"
	"log/slog"
	"time"

	"muster/node/apitypes"
	"muster/node/feature"
	"muster/node/fleet/profile"
	"muster/node/fleet/reachapi"
	"muster/node/fleet/rollout"
	"muster/node/fleet/selector"
	"muster/node/fleet/waves"
	"muster/node/frameworks/definition"
	"muster/offers/registry"
)

// Label is the key under which a node publishes Receiver.Revision in the directory.
const Label = rollout.RevisionLabel

// Config connects the leader's part to its node. All fields are required.
type Config struct {
	Terms           *feature.Terms
	Client          feature.Client
	Rollouts        *rollout.Coordinator
	AdoptedSettings func(*registry.State) map[string]string // see migrate.AdoptedSettings
	// AssignMembers is the method of membership.Leader.
	AssignMembers func(context.Context, map[string]bool, apitypes.AssignmentChange) ([]apitypes.MemberInfo, error)
	// CheckNewLabelKeys is the method of membership.Leader.
	CheckNewLabelKeys func(labels map[string]string, exceptPeer string) error
	// Definitions returns the services by ID.
	Definitions func(context.Context) (map[string]*definition.App, error)
	// RejectAnonymous is the Route.Receive for changes of profiles, which can give tasks root access.
	RejectAnonymous func(feature.Handler) feature.Handler
	// UnreachableAfter is how long a node may be disconnected before its tasks are replaced.
	UnreachableAfter time.Duration
	Log              *slog.Logger
}

// Feature is the leader's part, a rollout.Change.
type Feature struct {
	cfg      Config
	profiles *feature.Table[profile.Profile] // by name
	records  *feature.Table[profile.Record]  // by peer ID
	history  *feature.Table[history]
}

// New returns the leader's part.
func New(cfg Config) *Feature {
	return &Feature{
		cfg:     cfg,
		history: feature.NewTable[history](cfg.Terms, "settings-history").Encrypted(feature.Essential, redactHistory),
		profiles: feature.NewTable[profile.Profile](cfg.Terms, profilesStore).
			Encrypted(feature.Essential, redactProfile),
		records: feature.NewTable[profile.Record](cfg.Terms, "settings-nodes").
			Encrypted(feature.Expendable, redactFailure),
	}
}

// Routes returns the leader's routes.
func (f *Feature) Routes() []feature.Route {
	const named = profile.ProfilesPath + "/{name}"
	routes := []feature.Route{
		{Pattern: "GET " + profile.ProfilesPath, Handle: feature.JSON(f.serveList)},
		{Pattern: "PUT " + named, Handle: feature.JSONBody(f.servePut), DryRun: true, Receive: f.cfg.RejectAnonymous},
		{Pattern: "PATCH " + named, Handle: feature.JSONBody(f.servePatch), DryRun: true, Receive: f.cfg.RejectAnonymous},
		{Pattern: "DELETE " + named, Handle: feature.JSON(f.serveDelete), DryRun: true, Receive: f.cfg.RejectAnonymous},
		{Pattern: "GET " + profile.RolloutPath, Handle: feature.JSON(f.serveRollout)},
		{Pattern: "POST " + profile.RolloutPath + "/retry", Handle: f.serveAction(waves.Resume)},
		{Pattern: "POST " + profile.RolloutPath + "/skip", Handle: f.serveAction(waves.Skip)},
		{Pattern: "PATCH /muster/v1/members", Handle: feature.JSONBody(f.serveAssign), Timeout: time.Minute},
		{Pattern: "GET " + reachapi.MembersPath, Handle: feature.JSON(f.serveAssignments)},
		{
			Pattern: "POST " + reachapi.Path, Handle: feature.JSONBody(f.serveReach), MaxBody: maxProposalSize,
			Timeout: time.Minute, Audit: feature.AuditNever,
		},
	}
	for i := range routes {
		routes[i].Forwarders = feature.Operators
	}
	return routes
}

func (f *Feature) members() []selector.Node { return rollout.ListMembers(f.cfg.Terms) }
