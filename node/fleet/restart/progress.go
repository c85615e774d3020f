package restart

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"muster/node/fleet/rollout"
	"muster/node/fleet/waves"
	"muster/node/leader"
	"muster/offers/registry/gate"
)

const (
	unsupportedReason = "its release does not support this command: upgrade it first"
	// Limits of what a node can have stored.
	maxText, maxFaults = 1000, 32
)

// mayBeSupported is true for a node on trial, which announces the format of its previous binary.
func mayBeSupported(m rollout.Member) bool { return !m.Alive || m.OnTrial || m.Format >= gate.V5 }

// progress implements rollout.Progress.
type progress struct {
	*Feature
	tx      *rollout.Tx
	entries map[string]entry
}

// Load implements rollout.Change.
func (f *Feature) Load(tx *rollout.Tx) (rollout.Progress, error) {
	entries, err := f.table.In(tx.Batch).List()
	if err != nil || len(entries) == 0 {
		return nil, err
	}
	p := &progress{f, tx, entries}
	for _, m := range tx.Facts().Members {
		if s := entries[m.Peer].Step; (s.State == waves.Pending || s.State == waves.Preparing) && !mayBeSupported(m) {
			// This is stored, so that an upgrade months later does not cause a reboot.
			p.put(m, step{State: waves.Unsupported, Reason: unsupportedReason})
		}
	}
	return p, nil
}

func (p *progress) put(m rollout.Member, s step) {
	p.entries[m.Peer] = entry{Step: s}
	p.table.In(p.tx.Batch).Put(m.Peer, entry{Step: s})
}

func (p *progress) Spec() waves.Spec {
	plan := p.entries[planKey].Plan
	s := waves.Spec{ID: plan.ID, Target: plan.Target, Started: plan.Started, Prepares: true, Timeout: waves.DefaultRestartTimeout}
	if p.kind == waves.Reboot {
		s.Timeout, s.WaveSize, s.MustReturn = waves.DefaultRebootTimeout, waves.DefaultRebootSize, true
	}
	if s.Timeout = cmp.Or(plan.Timeout, s.Timeout); plan.Epoch != p.tx.Facts().Epoch {
		s.Blocker = "the cluster was recovered after this rollout began: cancel it"
	}
	return s
}

func (p *progress) State(m rollout.Member) (waves.State, string) {
	s := p.entries[m.Peer].Step
	return s.State, s.Reason
}

func (p *progress) Move(m rollout.Member, to waves.State) {
	s := p.entries[m.Peer].Step
	if s.State, s.Reason = to, ""; to == waves.Changing || to == waves.Preparing {
		s.Attempt = rand.Text()
	}
	p.put(m, s)
}

func (p *progress) Send(ctx context.Context, m rollout.Member, apply bool) (func(*rollout.Tx) error, error) {
	sent := p.entries[m.Peer].Step
	o := order{Kind: p.kind, Attempt: sent.Attempt}
	if apply {
		o.End = sent.Instance
	}
	r, err := leader.Call[report](ctx, p.cfg.Client, leader.Request{Method: http.MethodPost, Path: orderPath, Peer: m.Peer}, o)
	return func(tx *rollout.Tx) error {
		table := p.table.In(tx.Batch)
		e, _, err := table.Get(m.Peer)
		if e.Step.State == sent.State && e.Step.Attempt == sent.Attempt {
			table.Put(m.Peer, entry{Step: sent.after(r)})
		}
		return err
	}, err
}

// after returns the step that follows a node's report.
func (s step) after(r report) step {
	faults := slices.Sorted(maps.Keys(r.Faults))
	switch {
	case r.Error != "" || r.Instance == "" || len(r.Instance+strings.Join(faults, "")) > maxText || len(faults) > maxFaults:
		s.State, s.Reason = waves.Failed, cmp.Or(r.Error, "its response is invalid")
	case s.State == waves.Preparing:
		if s.State = waves.Prepared; s.Instance == "" {
			s.Instance, s.Faults = r.Instance, faults
		}
	case r.Instance != s.Instance:
		s.Reason = r.NotReady
		for _, name := range faults {
			if !slices.Contains(s.Faults, name) {
				s.Reason = cmp.Or(s.Reason, r.Faults[name], name)
			}
		}
		if s.Reason == "" {
			return step{State: waves.Done}
		}
	case !r.Begun:
		s.State = waves.Pending
	}
	s.Reason = fmt.Sprintf("%.*s", maxText, s.Reason)
	return s
}

func (p *progress) Act(action waves.Action, members []rollout.Member) error {
	if action == waves.Cancel {
		for key := range p.entries {
			p.table.In(p.tx.Batch).Delete(key)
		}
	}
	for _, m := range members {
		switch s := p.entries[m.Peer].Step; {
		case action == waves.Resume && s.State == waves.Changing: // it still counts if it does not return
			p.Move(m, waves.Changing)
		case action == waves.Resume:
			p.Move(m, waves.Pending)
		case action == waves.Skip && s.State != waves.Excluded && s.State != waves.Done:
			p.Move(m, waves.Skipped)
		}
	}
	return nil
}
