package webhook

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"path"
	"sync"
	"time"

	"muster/node/feature"
	"muster/node/problems"
	"muster/node/users"
)

const (
	checkInterval = 10 * time.Second
	maxRetryDelay = 5 * time.Minute
)

// Store is the store in the replicated state that has one entry per webhook.
const Store = "webhooks"

// Config connects the feature to the daemon.
type Config struct {
	Cluster   string
	Terms     *feature.Terms
	Problems  func(context.Context) (current, unconfirmed []problems.Problem, err error)
	Transport http.RoundTripper // [http.DefaultTransport]
	Log       *slog.Logger

	Caller func(*http.Request) (users.Caller, error)

	Node       string                                      // this node's name
	LostLeader func() (lost bool, changed <-chan struct{}) // whether this voter or standby has no Raft leader
	HasLeader  func() bool                                 // whether this node reaches the announced leader
}

// Feature stores the webhooks, and delivers to them while this node leads.
type Feature struct {
	cfg       Config
	hooks     *feature.Table[Hook]     // by name
	delivered *feature.Table[delivery] // by Hook.id and recordKey
	changed   chan struct{}            // capacity 1
	failures  sync.Map                 // the error of the last attempt, by name
}

// New returns the feature.
func New(cfg Config) *Feature {
	return &Feature{
		cfg: cfg, changed: make(chan struct{}, 1),
		hooks:     feature.NewTable[Hook](cfg.Terms, Store).Encrypted(feature.Essential, redactURL),
		delivered: feature.NewTable[delivery](cfg.Terms, "webhook-deliveries"),
	}
}

func redactURL(h *Hook) { h.URL, h.Salt = "", "" }

// Gauges implements feature.Feature. Failures are problems, which have their own metrics.
func (*Feature) Gauges(func(string, float64)) {}

// Observe adds the failing webhooks to a snapshot.
func (f *Feature) Observe(_ context.Context, s *problems.Snapshot) error {
	s.WebhookErrors = map[string]string{}
	for name, cause := range f.failures.Range {
		err := cause.(error)
		if r, ok := errors.AsType[rejection](err); ok {
			err = rejection{status: r.status} // viewers and other webhooks receive the problems
		}
		s.WebhookErrors[name.(string)] = err.Error()
	}
	return nil
}

// Lead implements feature.Feature.
func (f *Feature) Lead(t *feature.Term) {
	t.Go(func(ctx context.Context) {
		running := map[Hook]func(){}
		for ctx.Err() == nil {
			var retry <-chan time.Time
			if err := f.reconcileSenders(ctx, running); err != nil {
				f.cfg.Log.Warn("failed to load the webhooks", "err", err)
				retry = time.After(checkInterval)
			}
			for h := range running {
				if h.URL == "" { // until the key has been imported
					retry = time.After(checkInterval)
				}
			}
			select {
			case <-ctx.Done():
			case <-f.changed:
			case <-retry:
			}
		}
		for _, stop := range running {
			stop()
		}
	})
}

// reconcileSenders runs one goroutine for each webhook, so that a slow receiver does not delay the others.
func (f *Feature) reconcileSenders(ctx context.Context, running map[Hook]func()) error {
	hooks, err := f.hooks.List()
	if err != nil {
		return err
	}
	for h, stop := range running {
		if hooks[h.Name] != h {
			stop()
			delete(running, h)
		}
	}
	boxes, err := f.loadOutboxes(ctx, hooks)
	if err != nil {
		return err
	}
	for _, h := range hooks {
		if running[h] == nil {
			ctx, cancel := context.WithCancel(ctx)
			s := &sender{Feature: f, hook: h, box: boxes[h.id()], pacer: pacer{}}
			var loop sync.WaitGroup
			loop.Go(func() { s.deliverLoop(ctx) })
			running[h] = func() { cancel(); loop.Wait() }
		}
	}
	return nil
}

// loadOutboxes returns the recorded deliveries by Hook.id, and deletes those of removed webhooks.
func (f *Feature) loadOutboxes(ctx context.Context, hooks map[string]Hook) (map[string]*outbox, error) {
	boxes, allKnown := map[string]*outbox{}, true
	for _, h := range hooks {
		boxes[h.id()] = newOutbox(h)
		allKnown = allKnown && h.URL != "" // the ID depends on the decrypted URL
	}
	return boxes, f.delivered.Update(ctx, func(tx *feature.Tx[delivery]) error {
		all, err := tx.List()
		for key, p := range all {
			if box := boxes[path.Dir(key)]; box != nil {
				box.inherit(p, time.Now())
			} else if allKnown {
				tx.Delete(key)
			}
		}
		return err
	})
}
