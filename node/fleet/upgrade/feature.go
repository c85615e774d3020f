package upgrade

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"muster/isolate/image/blob"
	"muster/node/feature"
	"muster/node/fleet/release"
	"muster/node/fleet/rollout"
	"muster/node/fleet/waves"
)

// planKey is the key of the plan. The other keys of the table are peer IDs.
const planKey = "hidden-plan"

// entry is a record in the replicated state. Exactly one field is set.
type entry struct {
	Plan *plan `json:"plan,omitempty"`
	Step *step `json:"step,omitempty"`
}

// Catalog lists the stored releases. images.Catalog implements it.
type Catalog interface {
	HasRelease(name string, tarball blob.Ref) bool
	PruneReleases(ctx context.Context, keep ...string) error
}

// Config connects the leader's part to its node.
type Config struct {
	Terms    *feature.Terms
	Rollouts *rollout.Coordinator
	Catalog  Catalog
	Client   feature.Client
	// Sign signs a document with the cluster's CA.
	Sign func(document any) ([]byte, error)
	// RejectAnonymous is the Route.Receive for changes.
	RejectAnonymous func(feature.Handler) feature.Handler
	Log             *slog.Logger
}

// Feature is the leader's part, a rollout.Change.
type Feature struct {
	cfg   Config
	table *feature.Table[entry]
}

// New returns the leader's part.
func New(cfg Config) *Feature {
	return &Feature{cfg: cfg, table: feature.NewTable[entry](cfg.Terms, "upgrade")}
}

// Kind implements rollout.Change.
func (*Feature) Kind() waves.Kind { return waves.Upgrade }

// Load implements rollout.Change.
func (f *Feature) Load(tx *rollout.Tx) (rollout.Progress, error) {
	entries, err := f.table.In(tx.Batch).List()
	plan := entries[planKey].Plan
	if plan == nil {
		return nil, err
	}
	p := &progress{Feature: f, tx: tx, plan: plan, steps: map[string]step{}}
	for _, m := range tx.Facts().Members {
		if s := entries[m.Peer].Step; s != nil {
			p.steps[m.Peer] = *s
		}
		delete(entries, m.Peer)
		p.reconcile(m)
	}
	for peer, e := range entries {
		if e.Step != nil { // of a removed member
			p.put(peer, step{})
		}
	}
	return p, nil
}

func (f *Feature) storePlan(tx *rollout.Tx, p *plan) {
	f.table.In(tx.Batch).Put(planKey, entry{Plan: p})
}

// replacePlan deletes the plan, its steps and its release, and stores the next plan.
func (f *Feature) replacePlan(tx *rollout.Tx, next *plan) {
	table := f.table.In(tx.Batch)
	for key := range table.Encoded() {
		table.Delete(key)
	}
	var images []string
	if f.storePlan(tx, next); next.installs() {
		for _, t := range next.Tarballs {
			images = append(images, t.ImageName())
		}
	}
	tx.AfterCommit(func(ctx context.Context) {
		if err := f.cfg.Catalog.PruneReleases(ctx, images...); err != nil {
			f.cfg.Log.Warn("failed to delete unused releases; the next upgrade deletes them", "err", err)
		}
	})
}

// Status returns the progress of the upgrade. It may be called only on the leader.
func (f *Feature) Status() (release.Status, error) {
	return statusOf(f.cfg.Rollouts.View(waves.Upgrade))
}

// downloadLimit is the time after which a download is reported as overdue.
const downloadLimit = time.Hour

func statusOf(v rollout.View, err error) (release.Status, error) {
	p, ok := v.Progress.(*progress)
	if !ok || p.plan.Canceled {
		return release.Status{State: release.None}, err
	}
	out := release.Status{
		State: v.Rollout.State, Reason: v.Rollout.Reason, Pace: v.Rollout.Pace,
		Version: p.plan.Version(), Started: p.plan.Started, Selector: p.plan.Selector, Rollback: p.plan.isRollback(),
		Finished: p.plan.Finished,
	}
	members := map[string]rollout.Member{}
	for _, m := range p.tx.Facts().Members {
		members[m.Peer] = m
	}
	for _, shared := range v.Rollout.Nodes {
		m := members[shared.Peer]
		s := p.stepOf(m)
		n := release.NodeStatus{Peer: m.Peer, Name: m.Name, Version: m.Version, State: s.State, Reason: shared.Reason}
		switch {
		case shared.State == waves.Offline:
			n.State = release.Offline
		case shared.State == waves.Lost:
			n.State, n.Reason = release.Waiting, "it lost contact with the leader during its trial, and will be retried"
		case shared.State == waves.Failed:
			n.Overdue = s.State == release.Restarting
		case shared.State == waves.Preparing && p.tx.Now.Sub(s.Since) > downloadLimit:
			n.Overdue, n.Reason = true, fmt.Sprintf("it is still %s after %.0f minutes", s.State, downloadLimit.Minutes())
		}
		out.Nodes = append(out.Nodes, n)
	}
	return out, err
}
