package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/isolate/lib/backoff"
	"muster/node/feature"
	"muster/node/fleet/waves"
	"muster/offers/registry"
)

const (
	// PollInterval is the pause between two rounds while nodes are changing.
	PollInterval  = 500 * time.Millisecond
	scanPauseEach = time.Millisecond // per node, otherwise: every join causes a scan of all nodes
	sendTimeout   = 10 * time.Second
)

// Config connects a Coordinator to its node.
type Config struct {
	Terms   *feature.Terms
	Cluster Cluster
	// RejectAnonymous is the Route.Receive for changes.
	RejectAnonymous func(feature.Handler) feature.Handler
	Log             *slog.Logger
	// Unlocks reports whether an operation may have made encrypted records readable. It may be nil.
	Unlocks func(*registry.Op) bool
}

// Coordinator is the feature.Feature that runs the rollouts. It keeps all of its state in the replicated state.
type Coordinator struct {
	cfg     Config
	changes []Change
	table   *feature.Table[record] // by kind
	wake    chan struct{}          // capacity 1
	mu      sync.Mutex             // held during each update of its own table and those of the changes

	sendErrors atomic.Pointer[map[recipient]error] // of the last round
}

type recipient struct {
	kind waves.Kind
	peer string
}

// New returns a Coordinator without any Change.
func New(cfg Config) *Coordinator {
	return &Coordinator{cfg: cfg, table: feature.NewTable[record](cfg.Terms, "rollouts"), wake: make(chan struct{}, 1)}
}

// Register adds kinds of rollouts. It must be called before the first term.
func (c *Coordinator) Register(changes ...Change) { c.changes = append(c.changes, changes...) }

// Gauges implements feature.Feature. Failures are exported as problems.
func (*Coordinator) Gauges(func(string, float64)) {}

// Lead implements feature.Feature.
func (c *Coordinator) Lead(t *feature.Term) {
	t.OnCommit(func(op *registry.Op) {
		if op.GetAdmitMember() != nil || op.GetAssignMember() != nil || op.GetRemoveMember() != nil ||
			c.cfg.Unlocks != nil && c.cfg.Unlocks(op) {
			backoff.Wake(c.wake)
		}
	})
	t.Go(c.run)
}

func (c *Coordinator) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := c.cfg.Cluster.Changed()
		views, err := c.runRound(ctx)
		if err != nil && ctx.Err() == nil {
			c.cfg.Log.Warn("failed to advance the node rollouts", "err", err)
		}
		if err != nil || slices.ContainsFunc(views, func(v View) bool { return v.Poll }) {
			backoff.Sleep(ctx, PollInterval)
		} else {
			c.awaitEvent(ctx, views, changed)
		}
	}
}

// awaitEvent returns when another round may have work. It watches the members only while some are unfinished.
func (c *Coordinator) awaitEvent(ctx context.Context, views []View, changed <-chan struct{}) {
	var watched <-chan struct{}
	var wakes []time.Time
	pause := PollInterval
	for _, v := range views {
		if v.dependsOnMembers() {
			watched = changed
		}
		if !v.Wake.IsZero() {
			wakes = append(wakes, v.Wake)
		}
		pause = max(pause, time.Duration(len(v.Nodes))*scanPauseEach)
	}
	var timer <-chan time.Time
	if wakes != nil {
		timer = time.After(time.Until(slices.MinFunc(wakes, time.Time.Compare)))
	}
	select {
	case <-ctx.Done():
	case <-c.wake:
	case <-watched:
	case <-timer:
	}
	backoff.Sleep(ctx, pause)
}

// dependsOnMembers reports whether a change of a member's record can make a node due. Only an upgrade derives from that
// record whether a node is skipped.
func (v View) dependsOnMembers() bool {
	return slices.ContainsFunc(v.Rollout.Nodes, func(n waves.NodeStatus) bool {
		return n.State != waves.Done && n.State != waves.Current && (n.State != waves.Skipped || v.kind == waves.Upgrade)
	})
}

// runRound stores the next steps, sends their requests, and stores the responses.
func (c *Coordinator) runRound(ctx context.Context) (views []View, err error) {
	var members []Member
	err = c.update(ctx, false, func(tx *Tx) (err error) {
		views, err = tx.decideAll()
		for _, v := range views {
			*tx.Control(v.kind) = v.Control
			for i, n := range v.Nodes {
				if members = tx.Facts().Members; n.State != v.stored[i].State {
					v.Progress.Move(members[i], n.State)
					c.cfg.Log.Info("advancing a node's rollout", "kind", v.kind, "name", n.Name, "state", n.State)
				}
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	responses := c.sendAll(ctx, views, members)
	if len(responses) == 0 {
		return views, nil
	}
	return views, c.update(ctx, false, func(tx *Tx) (err error) {
		for _, store := range responses {
			err = errors.Join(err, store(tx))
		}
		return err
	})
}

func (c *Coordinator) sendAll(ctx context.Context, views []View, members []Member) (responses []func(*Tx) error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	var sending sync.WaitGroup
	var mu sync.Mutex
	failures := map[recipient]error{}
	for _, v := range views {
		for i, n := range v.Nodes {
			if !n.Online || !n.State.InProgress() || v.frozen != nil {
				continue
			}
			sending.Go(func() {
				store, err := v.Progress.Send(ctx, members[i], v.Apply[n.Peer])
				mu.Lock()
				defer mu.Unlock()
				if err != nil { // expected while the node restarts
					failures[recipient{v.kind, n.Peer}] = err
					c.cfg.Log.Debug("failed to send a rollout's request", "kind", v.kind, "peer", n.Peer, "err", err)
					return
				}
				responses = append(responses, store)
			})
		}
	}
	sending.Wait()
	c.sendErrors.Store(&failures)
	return responses
}

func (c *Coordinator) lastSendError(kind waves.Kind, peer string) string {
	if all := c.sendErrors.Load(); all != nil && (*all)[recipient{kind, peer}] != nil {
		return fmt.Sprintf("the last request failed: %.300v", (*all)[recipient{kind, peer}])
	}
	return ""
}

func (c *Coordinator) update(ctx context.Context, dryRun bool, edit func(*Tx) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cfg.Terms.Current().Ended() {
		return feature.ErrNotLeading
	}
	tx, err := c.begin()
	if err == nil {
		err = edit(tx)
	}
	if err != nil || dryRun {
		return err
	}
	return tx.commit(ctx)
}

// View returns the state of a kind. It never waits for an update, and may be called only on the leader.
func (c *Coordinator) View(kind waves.Kind) (View, error) {
	tx, err := c.begin()
	if err != nil {
		return View{}, err
	}
	return tx.View(kind)
}

// Edit applies an admin's request to a rollout, and returns the result. It stores nothing for a dry run.
func (c *Coordinator) Edit(r *http.Request, kind waves.Kind, edit func(tx *Tx, before View) error) (after View, err error) {
	defer backoff.Wake(c.wake)
	err = c.update(r.Context(), feature.IsDryRun(r), func(tx *Tx) error {
		before, err := tx.View(kind)
		if err = cmp.Or(err, before.frozen); err == nil {
			err = edit(tx, before)
		}
		if err == nil {
			after, err = tx.View(kind)
		}
		if err != nil {
			return err
		}
		stored := tx.records[kind]
		stored.Control = stored.ForChange(after.spec.ID)
		for i, n := range before.stored {
			if n.State == waves.Changing && (after.Progress == nil || after.stored[i].State != waves.Changing) {
				stored.abandon(n, before, tx.Now)
			}
		}
		return nil
	})
	return after, err
}
