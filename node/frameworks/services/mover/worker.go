package mover

import (
	"context"
	"log/slog"
	"net"
	"time"

	"muster/node/frameworks/services"
	"muster/node/frameworks/storage/transfer"
)

// Config configures a Worker. All fields are required.
type Config struct {
	// Do runs f on the scheduler, and returns when its changes are committed.
	Do func(ctx context.Context, f func(*services.Scheduler, time.Time) error) error
	// Peer returns the peer ID of an agent's node, or of this node if agent is empty.
	Peer func(agent string) string
	Dial func(ctx context.Context, peer string) (net.Conn, error)
	Term func() uint64
	// Secret returns a cluster secret, if the service may use it.
	Secret func(name, service, role string) ([]byte, error)
	Log    *slog.Logger
}

// Worker is a transfer.Worker that runs in real time and uses the mesh. It is safe for concurrent use.
type Worker struct{ *transfer.Worker }

// New returns a Worker. It starts nothing.
func New(cfg Config) *Worker {
	do := func(ctx context.Context, f func(transfer.Catalog, time.Time) error) error {
		return cfg.Do(ctx, func(s *services.Scheduler, now time.Time) error { return f(s.Storage(), now) })
	}
	return &Worker{transfer.New(transfer.Config{
		Do: do, Term: cfg.Term, Secret: cfg.Secret, Log: cfg.Log,
		Network: mesh{peer: cfg.Peer, dial: cfg.Dial}, Runtime: goRuntime{},
	})}
}
