package upgrade

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/fleet/release"
	"muster/node/fleet/rollout"
	"muster/node/fleet/trial"
	"muster/node/fleet/waves"
)

// plan is the stored request of an admin.
type plan struct {
	release.Request
	Started time.Time `json:"started"`
	Epoch   uint64    `json:"epoch,omitempty"` // the cluster's recovery epoch at the start
	// Undo makes the plan a rollback. It holds the state that each affected peer had reached: Restarting or Upgraded.
	Undo map[string]release.State `json:"undo,omitzero"`
	// Earlier lists the peers that preceding plans for the same version may have upgraded. A rollback includes them.
	Earlier  []string `json:"earlier,omitempty"`
	Canceled bool     `json:"canceled,omitempty"` // the plan is kept only for a rollback
	Finished bool     `json:"finished,omitempty"` // an admin has ruled out its rollback; offline nodes still catch up
}

func (p *plan) installs() bool { return !p.Canceled && !p.isRollback() }

func (p *plan) isRollback() bool { return p.Undo != nil }

func (p *plan) tarballFor(architecture string) (release.Tarball, bool) {
	for _, t := range p.Tarballs {
		if t.Architecture == architecture {
			return t, true
		}
	}
	return release.Tarball{}, false
}

// supports reports whether the release knows a kind of operation of the replicated state.
func (p *plan) supports(operationKind int) bool {
	return !slices.ContainsFunc(p.Tarballs, func(t release.Tarball) bool { return t.Operations < operationKind })
}

func (p *plan) healthTimeout() time.Duration {
	return cmp.Or(time.Duration(p.HealthTimeout)*time.Second, trial.DefaultTimeout)
}

// step is the stored progress of one node. A node that is still waiting has none.
type step struct {
	State   release.State `json:"state"`
	Attempt string        `json:"attempt,omitempty"` // a node installs a release at most once per attempt
	Since   time.Time     `json:"since,omitzero"`    // when the download or the restart began
	Reason  string        `json:"reason,omitempty"`
}

// progress implements rollout.Progress.
type progress struct {
	*Feature
	tx    *rollout.Tx
	plan  *plan
	steps map[string]step // by peer ID
}

func (p *progress) Spec() waves.Spec {
	status := release.Status{Version: p.plan.Version(), Rollback: p.plan.isRollback()}
	irreversible := p.whyIrreversible()
	if status.Selector = p.tx.Facts().WithNames(p.plan.Selector); p.plan.Canceled {
		return waves.Spec{
			Target: status.Target(), Reversible: len(p.plan.Earlier) > 0 && irreversible == "", WhyIrreversible: irreversible,
		}
	}
	return waves.Spec{
		ID: p.plan.Started.Format(time.RFC3339Nano), Target: status.Target(), Started: p.plan.Started, Blocker: p.blocker(),
		Timeout: p.plan.healthTimeout(), WaveSize: p.plan.WaveSize, Prepares: true,
		Reversible: !p.plan.isRollback() && irreversible == "", WhyIrreversible: irreversible,
	}
}

// blocker returns why no node may install the release, or "".
func (p *progress) blocker() string {
	if p.plan.Epoch != p.tx.Facts().Epoch {
		return "the cluster was recovered after this upgrade began: start it again, or cancel it"
	}
	if p.plan.isRollback() {
		return p.rollbackBlocker(p.plan.Undo)
	}
	if !p.plan.supports(p.tx.Facts().Operations) {
		return fmt.Sprintf("release %s cannot read the cluster's data: choose %s or later", p.plan.Version(),
			oldestReadingRelease(p.tx.Facts()))
	}
	return ""
}

// stepOf returns a node's stored or implied step. Its state is "" if the node is not selected.
func (p *progress) stepOf(m rollout.Member) step {
	if s, ok := p.steps[m.Peer]; ok {
		return s
	}
	return p.initialStep(m)
}

const newerReason = "it runs a newer release: use --allow-downgrade to replace that"

func (p *progress) initialStep(m rollout.Member) step {
	if p.plan.isRollback() {
		return p.initialRollbackStep(m)
	}
	skip := func(reason string) step { return step{State: release.Skipped, Reason: reason} }
	switch tarball, available := p.plan.tarballFor(m.Architecture); {
	case p.plan.Canceled, !p.plan.Selector.Matches(m.Node):
		return step{}
	case !m.Alive:
		return step{State: release.Offline}
	case m.Version == p.plan.Version() && !m.OnTrial:
		return step{State: release.Current}
	case m.Consent == optedOut:
		return skip(optOutReason)
	case !available:
		return skip(fmt.Sprintf("no tarball was given for its architecture %.16q", m.Architecture))
	case release.IsNewer(m.Version, p.plan.Version()) && !p.plan.AllowDowngrade:
		return skip(newerReason)
	case m.Consent == signedOnly && tarball.Signature == "":
		return skip(release.ErrUnsigned.Error())
	}
	return step{State: release.Waiting}
}

// reconcile stores the steps that follow from a member's facts.
func (p *progress) reconcile(m rollout.Member) {
	s, stored := p.steps[m.Peer]
	switch {
	case !stored && !p.plan.isRollback():
		if s = p.initialStep(m); s.State == release.Current || s.Reason == newerReason && !m.OnTrial {
			p.put(m.Peer, s) // so that a binary that is installed by hand later stays in place
		}
	case s.State == release.Downloading, s.State == release.Downloaded, s.hasLostContact() && m.Alive:
		if p.initialStep(m).State != release.Waiting {
			p.put(m.Peer, step{})
		}
	}
}

func (s step) hasLostContact() bool { return s.State == release.Failed && trial.LostContact(s.Reason) }

func (p *progress) put(peer string, s step) {
	if p.steps[peer] = s; s.State == "" {
		delete(p.steps, peer)
	}
	p.storeStep(p.tx, peer, s)
}

// storeStep deletes the stored step if s is the zero value.
func (f *Feature) storeStep(tx *rollout.Tx, peer string, s step) {
	if table := f.table.In(tx.Batch); s.State == "" {
		table.Delete(peer)
	} else {
		table.Put(peer, entry{Step: &s})
	}
}

func (p *progress) State(m rollout.Member) (waves.State, string) {
	switch s := p.stepOf(m); {
	case s.State == release.Offline:
		return waves.Pending, ""
	case s.hasLostContact():
		return waves.Lost, s.Reason
	default:
		return s.State.Shared(), s.Reason
	}
}

func (p *progress) Move(m rollout.Member, to waves.State) {
	switch to {
	case waves.Preparing:
		p.put(m.Peer, step{State: release.Downloading, Attempt: rand.Text(), Since: p.tx.Now})
	case waves.Changing:
		p.put(m.Peer, step{State: release.Restarting, Attempt: p.steps[m.Peer].Attempt, Since: p.tx.Now})
	default:
		p.put(m.Peer, step{})
	}
}

func (p *progress) Send(ctx context.Context, m rollout.Member, apply bool) (func(*rollout.Tx) error, error) {
	in := instruction{Peer: m.Peer, Attempt: p.steps[m.Peer].Attempt, Install: apply, HealthTimeout: p.plan.healthTimeout()}
	if p.plan.isRollback() {
		in.Rollback, in.Tarball.Architecture = true, m.Architecture
		if m.Role != waves.Worker { // workers do not read the replicated state
			in.Operations = p.tx.Facts().Operations
		}
	} else {
		in.Tarball, _ = p.plan.tarballFor(m.Architecture) // the node rejects an empty one
	}
	r, err := p.sendInstruction(ctx, in)
	return func(tx *rollout.Tx) error {
		e, _, err := p.table.In(tx.Batch).Get(m.Peer)
		if e.Step != nil {
			p.storeStep(tx, m.Peer, e.Step.after(r, apply))
		}
		return err
	}, err
}

func (f *Feature) sendInstruction(ctx context.Context, in instruction) (r report, err error) {
	signed, err := f.cfg.Sign(in)
	if err != nil {
		return report{Attempt: in.Attempt, State: release.Failed, Reason: "sign the instruction: " + err.Error()}, nil
	}
	response, err := f.cfg.Client.Send(ctx, feature.Request{Method: http.MethodPost, Path: instructionPath, Peer: in.Peer}, signed)
	if err == nil {
		err = json.Unmarshal(response, &r)
	} else if feature.Status(err) == statusUnverified {
		return report{Attempt: in.Attempt, State: release.Failed, Reason: err.Error()}, nil
	}
	return r, err
}

// maxReason limits the text that a node can have stored, in characters.
const maxReason = 3000

// after returns the step that follows a node's report. mayInstall is the Install of the instruction.
func (s step) after(r report, mayInstall bool) step {
	switch {
	case !s.State.InProgress() || s.Attempt != r.Attempt:
	case r.State == release.Failed:
		return step{State: release.Failed, Reason: fmt.Sprintf("%.*s", maxReason, r.Reason)}
	case s.State == release.Downloading && r.State == release.Downloaded:
		s.State = release.Downloaded
	case s.State != release.Restarting:
	case r.State == release.Upgraded:
		return step{State: release.Upgraded}
	case !mayInstall && (r.State == release.Downloading || r.State == release.Downloaded):
		return step{}
	}
	return s
}

func (p *progress) Act(action waves.Action, members []rollout.Member) error {
	switch action {
	case waves.Cancel:
		earlier := slices.Sorted(maps.Keys(p.affectedPeers()))
		p.replacePlan(p.tx, &plan{
			Request: p.plan.Request, Epoch: p.plan.Epoch, Earlier: earlier, Canceled: true, Finished: p.plan.Finished,
		})
	case waves.Rollback:
		p.replacePlan(p.tx, &plan{Request: p.plan.Request, Started: p.tx.Now, Epoch: p.plan.Epoch, Undo: p.affectedPeers()})
	case waves.Resume:
		for _, m := range members {
			if p.steps[m.Peer].State != release.Restarting {
				p.put(m.Peer, step{})
			}
		}
	case waves.Skip:
		for _, m := range members {
			if s := p.stepOf(m); s.State != release.Upgraded && s.State != release.Current {
				p.put(m.Peer, step{State: release.Skipped, Attempt: s.Attempt, Reason: "an admin has skipped it"})
			}
		}
	}
	return nil
}
