package nodesettings

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"muster/node/feature"
	"muster/node/fleet/profile"
	"muster/node/fleet/rollout"
	"muster/node/fleet/trial"
	"muster/node/fleet/waves"
	"muster/offers/registry"
)

// progress implements rollout.Progress.
type progress struct {
	*Feature
	tx       *rollout.Tx
	byName   map[string]profile.Profile
	id       string // the digest of the profiles
	previous history
	nodes    map[string]profile.Node // by peer ID
	used     bool                    // the cluster or a node has ever had stored settings
}

// Kind implements rollout.Change.
func (*Feature) Kind() waves.Kind { return waves.Settings }

// Load implements rollout.Change. There is always a Progress, because nodes can diverge or be skipped without profiles.
func (f *Feature) Load(tx *rollout.Tx) (rollout.Progress, error) { return f.load(tx) }

// load also deletes obsolete failures, and the records of removed members.
func (f *Feature) load(tx *rollout.Tx) (*progress, error) {
	byName, profilesErr := f.profiles.In(tx.Batch).List()
	records, recordsErr := f.records.In(tx.Batch).List()
	previous, _, historyErr := f.history.In(tx.Batch).Get(historyKey)
	if err := cmp.Or(profilesErr, recordsErr, historyErr); err != nil {
		return nil, err
	}
	// Redacted profiles would look like a new change, and an edit or a rollback would copy them between the tables.
	tx.Freeze(waves.Settings, cmp.Or(f.profiles.In(tx.Batch).Locked(), f.history.In(tx.Batch).Locked()))
	p := &progress{f, tx, byName, f.digestOf(f.profiles.In(tx.Batch)), previous, map[string]profile.Node{}, false}
	sorted, defaults := profile.Sorted(byName), f.adoptedSettings()
	p.used = len(byName)+len(records)+len(defaults) > 0 || previous.Successor != ""
	for _, m := range tx.Facts().Members {
		n := profile.Node{
			Node: m.Node, Record: records[m.Peer], Wanted: profile.Merge(sorted, m.Node), Online: m.Alive, Running: m.Revision,
		}
		n.Wanted = withAdoptedDefaults(n, defaults, m.Outdated)
		if p.nodes[m.Peer] = n; n.ClearObsoleteFailure() {
			p.put(n)
		}
		delete(records, m.Peer)
		p.used = p.used || n.RunsUnknownRevision()
	}
	for peer := range records {
		f.records.In(tx.Batch).Delete(peer)
	}
	return p, nil
}

func (f *Feature) adoptedSettings() (adopted map[string]string) {
	f.cfg.Terms.Read(func(s *registry.State) { adopted = f.cfg.AdoptedSettings(s) })
	return adopted
}

// withAdoptedDefaults returns a node's wanted values. A node of 0.7.0 also needs the adopted defaults. An upgraded one
// keeps them until its next change, because removing them would only restart its daemon.
func withAdoptedDefaults(n profile.Node, defaults map[string]string, outdated bool) profile.Values {
	if len(defaults) == 0 {
		return n.Wanted
	}
	with := maps.Clone(n.Wanted)
	with.AddDefaults(defaults)
	if digest := with.Digest(); outdated || digest == n.Applied.Digest || digest == n.Attempt.Digest {
		return with
	}
	return n.Wanted
}

func (p *progress) put(n profile.Node) {
	p.nodes[n.Peer] = n
	p.records.In(p.tx.Batch).Put(n.Peer, n.Record)
}

func (p *progress) Spec() waves.Spec {
	if !p.used {
		return waves.Spec{}
	}
	return waves.Spec{
		ID: p.id, Target: "change of settings", Reversible: p.previous.Successor == p.id,
		Timeout: min(max(p.cfg.UnreachableAfter*3/5, 20*time.Second), 3*time.Minute),
	}
}

func (p *progress) State(m rollout.Member) (waves.State, string) {
	n := p.nodes[m.Peer]
	switch state := n.State(); {
	case state == profile.Current && n.Rollout != p.rolloutID():
		return waves.Excluded, ""
	case state == profile.Failed && trial.LostContact(n.Failure):
		return waves.Lost, n.Failure
	case state == profile.Offline:
		return waves.Pending, ""
	default:
		return state.Shared(), explain(n)
	}
}

// Move is called only for waves.Changing, because settings need no preparation.
func (p *progress) Move(m rollout.Member, _ waves.State) {
	n := p.nodes[m.Peer]
	n.Attempt = profile.Revision{ID: rand.Text(), Digest: n.Wanted.Digest(), Description: descriptionOf(n.Wanted)}
	n.Failure = ""
	p.put(n)
}

func (p *progress) Send(ctx context.Context, m rollout.Member, apply bool) (func(*rollout.Tx) error, error) {
	n := p.nodes[m.Peer]
	o := order{ID: n.Attempt.ID, Timeout: p.Spec().Timeout, Deferred: !apply}
	if o.Withdrawn = n.Attempt.Digest != n.Wanted.Digest(); !o.Withdrawn {
		o.Values = n.Wanted
	}
	if !n.Resend {
		o.Replaces = &n.Applied.ID
	}
	got, err := feature.Call[result](ctx, p.cfg.Client, feature.Request{Method: http.MethodPost, Path: orderPath, Peer: n.Peer}, o)
	return func(tx *rollout.Tx) error { return p.storeResult(p.records.In(tx.Batch), n, o, got) }, err
}

var failures = map[outcome]string{
	rejected: "the node rejected the settings",
	reverted: "the node returned to its previous settings",
}

func (p *progress) storeResult(records *feature.Tx[profile.Record], n profile.Node, o order, got result) error {
	record, _, err := records.Get(n.Peer)
	switch {
	case record.Attempt.ID != o.ID:
		return err
	case got.Outcome == busy && o.Deferred:
		record.Attempt = profile.Revision{}
	case got.Outcome == applied && n.Running == o.ID: // without the published revision, the node would appear diverged
		overridden := slices.DeleteFunc(slices.Sorted(maps.Keys(n.Wanted)), func(key string) bool {
			return !slices.Contains(got.Overridden, key)
		})
		record = profile.Record{Applied: n.Attempt, Overridden: overridden, Skipped: record.Skipped, Rollout: p.rolloutID()}
	case failures[got.Outcome] != "":
		record.Failure, record.Attempt.Description = fmt.Sprintf("%s: %.2500s", failures[got.Outcome], got.Cause), nil
	default:
		return err
	}
	records.Put(n.Peer, record)
	p.cfg.Log.Info("change of a node's settings finished", "peer", n.Peer, "name", n.Name, "outcome", got.Outcome)
	return err
}

func (p *progress) Act(action waves.Action, members []rollout.Member) error {
	switch action {
	case waves.Cancel:
		p.tx.Control(waves.Settings).Halt = waves.Canceled
	case waves.Rollback:
		p.restoreProfiles()
	case waves.Skip, waves.Resume:
		for _, m := range members {
			n := p.nodes[m.Peer]
			n.Skipped = action == waves.Skip
			p.put(withoutFailure(n))
		}
	}
	return nil
}

// withoutFailure makes a failed or diverged node receive its settings again.
func withoutFailure(n profile.Node) profile.Node {
	if state := n.State(); state == profile.Failed || state == profile.Diverged {
		n.Resend = n.Resend || state == profile.Diverged || n.RunsUnknownRevision()
		n.Attempt, n.Failure = profile.Revision{}, ""
	}
	return n
}
