package webhook

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path"
	"slices"
	"sync"
	"time"

	"muster/node/leader"
	"muster/node/problems"
	"muster/offers/registry/gate"
)

const (
	checkInterval = 10 * time.Second
	maxRetryDelay = 5 * time.Minute
)

// Config connects the feature to the daemon.
type Config struct {
	Cluster   string
	Terms     *leader.Terms
	Problems  func(context.Context) ([]problems.Problem, error)
	Transport http.RoundTripper // [http.DefaultTransport]
	Log       *slog.Logger

	Node       string                                      // this node's name
	LostLeader func() (lost bool, changed <-chan struct{}) // whether this voter or standby has no Raft leader
	HasLeader  func() bool                                 // whether this node reaches the announced leader
}

// Feature stores the webhooks, and delivers to them while this node leads.
type Feature struct {
	cfg       Config
	hooks     *leader.Table[Hook]             // by name
	delivered *leader.Table[problems.Problem] // by Hook.id and problemKey
	changed   chan struct{}                   // capacity 1
	failures  sync.Map                        // the error of the last attempt, as a string, by name
}

// New returns the feature.
func New(cfg Config) *Feature {
	return &Feature{
		cfg: cfg, changed: make(chan struct{}, 1), hooks: leader.NewTable[Hook](cfg.Terms, "webhooks", gate.V4),
		delivered: leader.NewTable[problems.Problem](cfg.Terms, "webhook-deliveries", gate.V4),
	}
}

// Gauges implements leader.Feature. Failures are problems, which have their own metrics.
func (*Feature) Gauges(func(string, float64)) {}

// Observe adds the failing webhooks to a snapshot.
func (f *Feature) Observe(_ context.Context, s *problems.Snapshot) error {
	s.WebhookErrors = map[string]string{}
	for name, cause := range f.failures.Range {
		s.WebhookErrors[name.(string)] = cause.(string)
	}
	return nil
}

// Lead implements leader.Feature.
func (f *Feature) Lead(t *leader.Term) {
	t.Go(func(ctx context.Context) {
		running := map[Hook]func(){}
		for ctx.Err() == nil {
			var retry <-chan time.Time
			if err := f.reconcileSenders(ctx, running); err != nil {
				f.cfg.Log.Warn("failed to load the webhooks", "err", err)
				retry = time.After(checkInterval)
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
			var sender sync.WaitGroup
			sender.Go(func() { f.deliverLoop(ctx, h, boxes[h.id()]) })
			running[h] = func() { cancel(); sender.Wait() }
		}
	}
	return nil
}

// loadOutboxes returns the recorded deliveries by Hook.id, and deletes those of removed webhooks.
func (f *Feature) loadOutboxes(ctx context.Context, hooks map[string]Hook) (map[string]outbox, error) {
	boxes := map[string]outbox{}
	for _, h := range hooks {
		boxes[h.id()] = outbox{}
	}
	return boxes, f.delivered.Update(ctx, func(tx *leader.Tx[problems.Problem]) error {
		all, err := tx.List()
		for key, p := range all {
			if box := boxes[path.Dir(key)]; box != nil {
				box.inherit(p, time.Now())
			} else {
				tx.Delete(key)
			}
		}
		return err
	})
}

func (f *Feature) deliverLoop(ctx context.Context, h Hook, box outbox) {
	defer f.failures.Delete(h.Name)
	var delay time.Duration
	var retryAt time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(checkInterval):
		}
		current, err := f.cfg.Problems(ctx)
		if err != nil { // this must not look like a recovery
			f.cfg.Log.Warn("failed to list the problems for a webhook", "name", h.Name, "err", err)
			continue
		}
		now := time.Now()
		box.observe(slices.DeleteFunc(slices.Clone(current), func(p problems.Problem) bool {
			return p.Kind == problems.WebhookFailing && p.Subject.Name == h.Name
		}), h.Severity, now)
		if now.Before(retryAt) {
			continue
		}
		if retryAfter, err := f.deliver(ctx, h, box, now); err == nil {
			f.failures.Delete(h.Name)
			delay = 0
		} else if ctx.Err() == nil {
			f.cfg.Log.Warn("failed to deliver problems to a webhook", "name", h.Name, "err", err)
			f.failures.Store(h.Name, err.Error())
			delay = min(max(2*delay, checkInterval, retryAfter), maxRetryDelay)
			retryAt = time.Now().Add(delay)
		}
	}
}

// deliver sends and records the next message, if there is one.
func (f *Feature) deliver(ctx context.Context, h Hook, box outbox, now time.Time) (retryAfter time.Duration, err error) {
	m := box.nextMessage(now)
	if m.size() == 0 {
		return 0, nil
	}
	if retryAfter, err = f.post(ctx, h, m); err != nil {
		return retryAfter, err
	}
	err = f.delivered.Update(ctx, func(tx *leader.Tx[problems.Problem]) error {
		for _, p := range m.Firing {
			p.Cause, p.Remedy = "", "" // they can be long, and a resolution does not need them
			tx.Put(path.Join(h.id(), problemKey(p)), p)
		}
		for _, p := range m.Resolved {
			tx.Delete(path.Join(h.id(), problemKey(p)))
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("record the delivery: %w", err)
	}
	box.markDelivered(m)
	return 0, nil
}
