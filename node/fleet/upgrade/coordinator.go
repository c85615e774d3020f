package upgrade

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"muster/isolate/backoff"
	"muster/isolate/image/blob"
	"muster/node/fleet/interlock"
	"muster/node/fleet/release"
	"muster/node/fleet/waves"
	"muster/node/leader"
	"muster/offers/registry"
	"muster/offers/registry/gate"
)

const (
	storeName = "upgrade"
	planKey   = "plan" // the other keys are peer IDs

	pollInterval = time.Second
	sendTimeout  = 15 * time.Second
)

// entry is a record in the replicated state. Exactly one field is set.
type entry struct {
	Plan *plan `json:"plan,omitempty"`
	Step *step `json:"step,omitempty"`
}

// Cluster is the leader's view of the members. Mesh implements it.
type Cluster interface {
	Facts() Facts
	// Changed returns a channel that is closed when a member's record or liveness changes.
	Changed() <-chan struct{}
	// Sign signs a document with the cluster's CA.
	Sign(document any) ([]byte, error)
}

// Catalog lists the stored releases. images.Catalog implements it.
type Catalog interface {
	HasRelease(name string, tarball blob.Ref) bool
	PruneReleases(ctx context.Context, keep ...string) error
}

// Coordinator is the leader.Feature that runs an upgrade. It keeps all of its state in the replicated state.
type Coordinator struct {
	// RejectAnonymous is the Route.Receive for changes. It must be set before Routes is called.
	RejectAnonymous func(leader.Handler) leader.Handler

	Interlock interlock.Interlock // must not change once a term has begun

	table   *leader.Table[entry]
	cluster Cluster
	catalog Catalog
	client  leader.Client
	log     *slog.Logger
	wake    chan struct{} // capacity 1
}

// NewCoordinator returns a Coordinator.
func NewCoordinator(terms *leader.Terms, c Cluster, catalog Catalog, client leader.Client, log *slog.Logger) *Coordinator {
	return &Coordinator{
		table: leader.NewTable[entry](terms, storeName, gate.V4), cluster: c, catalog: catalog, client: client, log: log,
		wake: make(chan struct{}, 1),
	}
}

// Gauges implements leader.Feature. Failures are exported as problems.
func (c *Coordinator) Gauges(func(string, float64)) {}

// Lead implements leader.Feature.
func (c *Coordinator) Lead(t *leader.Term) {
	t.OnCommit(func(op *registry.Op) {
		if op.GetAssignMember() != nil { // the selector may match other nodes now
			c.wakeUp()
		}
	})
	t.Go(c.run)
}

func (c *Coordinator) wakeUp() { backoff.Wake(c.wake) }

// run polls only while nodes are being upgraded. Afterwards it waits for nodes to return or join.
func (c *Coordinator) run(ctx context.Context) {
	for {
		changed := c.cluster.Changed()
		state, sent, err := c.runRound(ctx)
		if err != nil && ctx.Err() == nil {
			c.log.Warn("failed to advance the upgrade", "err", err)
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return
		}
		if err != nil || sent || state == waves.Running || state == waves.AwaitingQuorum {
			continue
		}
		if state == release.None {
			changed = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-c.wake:
		}
	}
}

// runRound stores the next steps, sends their instructions, and stores the nodes' reports.
func (c *Coordinator) runRound(ctx context.Context) (state waves.Status, sent bool, err error) {
	if _, found, err := c.table.Get(planKey); !found || err != nil {
		return release.None, false, err
	}
	var instructions []instruction
	status, err := c.update(ctx, func(p *progress) error {
		if p.plan != nil {
			p.advance(rand.Text())
			instructions = p.instructions()
		}
		return nil
	})
	if err != nil || len(instructions) == 0 {
		return status.State, false, err
	}
	reports, err := c.sendAll(ctx, instructions)
	if err != nil {
		return status.State, false, err
	}
	status, err = c.update(ctx, func(p *progress) error {
		for i, r := range reports {
			p.record(instructions[i].Peer, r)
		}
		return nil
	})
	return status.State, true, err
}

// sendAll returns one report for each instruction. That of a node that does not respond is empty.
func (c *Coordinator) sendAll(ctx context.Context, instructions []instruction) ([]report, error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	var sending sync.WaitGroup
	defer sending.Wait()
	reports := make([]report, len(instructions))
	for i, in := range instructions {
		signed, err := c.cluster.Sign(in)
		if err != nil {
			return nil, err
		}
		sending.Go(func() {
			to := leader.Request{Method: http.MethodPost, Path: instructionPath, Peer: in.Peer}
			response, err := c.client.Send(ctx, to, signed)
			if err == nil {
				err = json.Unmarshal(response, &reports[i])
			}
			if err != nil && leader.Status(err) == statusUnverified {
				reports[i] = report{Attempt: in.Attempt, State: release.Failed, Reason: err.Error()}
			} else if err != nil { // expected while the node restarts
				c.log.Debug("failed to send an upgrade instruction", "peer", in.Peer, "err", err)
			}
		})
	}
	return reports, nil
}

func (c *Coordinator) progressOf(entries map[string]entry) *progress {
	p := &progress{Facts: c.loadFacts(), now: time.Now().UTC(), plan: entries[planKey].Plan, steps: map[string]step{}}
	for peer, e := range entries {
		if e.Step != nil {
			p.steps[peer] = *e.Step
		}
	}
	return p
}

// update stores the changes that edit makes, and returns the resulting status.
func (c *Coordinator) update(ctx context.Context, edit func(*progress) error) (status release.Status, err error) {
	unlock := c.Interlock.Lock()
	defer unlock()
	err = c.table.Update(ctx, func(tx *leader.Tx[entry]) error {
		entries, err := tx.List()
		if err != nil {
			return err
		}
		p := c.progressOf(entries)
		if err := edit(p); err != nil {
			return err
		}
		for key := range entries {
			tx.Delete(key)
		}
		if status = p.status(); p.plan != nil {
			tx.Put(planKey, entry{Plan: p.plan})
			for peer, s := range p.steps {
				tx.Put(peer, entry{Step: &s})
			}
		}
		return nil
	})
	return status, err
}

// Status returns the progress of the upgrade. It may be called only on the leader.
func (c *Coordinator) Status() (release.Status, error) {
	entries, err := c.table.List()
	if err != nil || len(entries) == 0 {
		return release.Status{State: release.None}, err
	}
	return c.progressOf(entries).status(), nil
}
