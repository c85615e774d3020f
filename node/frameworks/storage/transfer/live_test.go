package transfer

import (
	"context"
	"io"
	"log/slog"
	"net"
	"time"

	"muster/node/frameworks/services"
)

// The tests of this package run a Worker on the goroutines and streams of package mover. That package imports this one,
// so executor_test.go creates the Worker from outside.

// LiveConfig is the same as mover.Config.
type LiveConfig struct {
	Do     func(ctx context.Context, f func(*services.Scheduler, time.Time) error) error
	Peer   func(agent string) string
	Dial   func(ctx context.Context, peer string) (net.Conn, error)
	Term   func() uint64
	Secret func(name, service, role string) ([]byte, error)
	Log    *slog.Logger
}

// UploadFunc is the type of mover.Worker.Upload.
type UploadFunc func(moves []string, archive io.Reader) error

// NewMover is mover.New.
var NewMover func(LiveConfig) (*Worker, UploadFunc)

// liveWorker lets a test replace Do and Dial later.
type liveWorker struct {
	*Worker
	Upload UploadFunc
	live   LiveConfig
}

func newLiveWorker(cfg LiveConfig) *liveWorker {
	w := &liveWorker{live: cfg}
	cfg.Do = func(ctx context.Context, f func(*services.Scheduler, time.Time) error) error {
		return w.live.Do(ctx, f)
	}
	cfg.Dial = func(ctx context.Context, peer string) (net.Conn, error) { return w.live.Dial(ctx, peer) }
	w.Worker, w.Upload = NewMover(cfg)
	return w
}
