package api

import (
	"context"
	"log/slog"

	"muster/isolate"
	"muster/offers/acl"
	"muster/offers/mesos"
)

// Config is what the endpoints tell of this daemon.
type Config struct {
	Version  *mesos.VersionInfo
	Started  float64           // seconds since the epoch
	Flags    map[string]string // the daemon's settings, none of them secret
	Images   Images            // nil: this node keeps none
	Attacher isolate.Attacher  // nil: containers cannot be attached to
	Auth     Authenticator     // nil: everybody may call, nobody has a name
	ACLs     *acl.Rules        // what callers may see; nil: all
	// OpenReads lets everybody read Mesos's endpoints without credentials.
	OpenReads bool
	Log       *slog.Logger // nil: nothing is logged
	// Verbosity is that of this node's log; nil: it is as it is.
	Verbosity *Verbosity
	// AgentID returns the ID of the agent whose node a text names; nil: agents are named by their IDs.
	AgentID func(ctx context.Context, text string) (string, error)
	// Leader returns the address of the leader's API; "" if there is none now. nil: this node is taken for it.
	Leader func() string
	// Figures returns the cluster's, as another node that leads tells them, by the names of metrics; nil: this node's count.
	Figures func(context.Context) map[string]float64
	// RefuseTasks has who calls from a container refused, but for executors. It is for nodes without Auth.
	RefuseTasks bool
}

// Images are the container images that this node keeps.
type Images interface {
	// Prune removes those that no container uses, but those of these names.
	Prune(ctx context.Context, excluded []string) error
}
