package api

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"

	"muster/isolate"
	"muster/node/feature"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// Config holds the configuration that the master API and the agent API share.
type Config struct {
	Version    *mesos.VersionInfo
	Started    float64           // start time of the daemon, in seconds since the Unix epoch
	Flags      map[string]string // the daemon's settings, without secrets
	Images     Images            // nil if this node has no image store
	Attacher   isolate.Attacher  // nil if attaching to containers is not supported
	Auth       Authenticator     // nil if authentication is disabled
	ACLs       *acl.Rules        // nil if callers may view everything
	GroupEntry GroupEntry
	// AnonymousReads allows reading the Mesos endpoints without credentials.
	AnonymousReads bool
	Log            *slog.Logger // nil disables logging
	// Verbosity controls this node's log level. If it is nil, the level cannot be changed.
	Verbosity *Verbosity
	// AgentID resolves a node's name or ID to its agent ID. If it is nil, only agent IDs are accepted.
	AgentID func(ctx context.Context, text string) (string, error)
	// NodeObstacle returns why none of the agents can ever meet one of a framework's requests, or "". It may be nil.
	NodeObstacle func(f *mesos.FrameworkInfo, role string, requests []*mesos.Request, agents []*mesos.AgentInfo) string
	// Leader returns the address of the leader's API for a client, or "" if there is no leader. If the field is nil,
	// this node is assumed to be the leader.
	Leader func(client netip.Addr) string
	// ClusterMetrics fetches the cluster-wide metrics from the leader, keyed by name. If it is nil, only this node's
	// own metrics are reported.
	ClusterMetrics func(context.Context) map[string]float64
	// RejectTasks rejects requests from containers, except those of executors. It has no effect if Auth is enabled.
	RejectTasks bool
	// TrustContainers lets an executor that sends no token be identified by its container, even if Auth is enabled.
	TrustContainers bool
	// Access wraps the handlers behind the authentication. It may be nil.
	Access func(*feature.Mux) http.Handler
	// Confined reports whether this node is a confined member. If it is not nil, Access and RelayRead are required.
	Confined func() bool
	// RelayRead has a voter respond to a read. If it returns an error, it has written nothing.
	RelayRead func(w http.ResponseWriter, r *http.Request, body []byte, stream bool) error
	// HostNames returns the names by which browsers may address this node without credentials. It may be nil.
	HostNames func() []string
	// RootTokenFile returns the file from which local clients can read a token, or "". It may be nil.
	RootTokenFile func() string
}

// Images is this node's container image store.
type Images interface {
	// Prune removes the images that no container uses, except those named in excluded.
	Prune(ctx context.Context, excluded []string) error
}
