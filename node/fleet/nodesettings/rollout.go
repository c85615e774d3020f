package nodesettings

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"muster/node/fleet/profile"
	"muster/node/fleet/waves"
	"muster/node/leader"
	"muster/offers/registry"
)

const (
	stepInterval   = 500 * time.Millisecond
	scanPauseEach  = time.Millisecond // per node, between rollouts: every join causes a scan of all nodes
	orderTimeout   = 10 * time.Second
	attemptTimeout = 10 * time.Minute // covers another change's trial, and a reboot
)

// rollout brings the nodes to their stored settings during one term. One goroutine owns it.
type rollout struct {
	*Feature
	lastProfiles map[string]profile.Profile
	succeeded    map[string]bool      // peers that have changed since the profiles last did
	deadlines    map[string]time.Time // by the ID of an attempt
}

// Lead implements leader.Feature.
func (f *Feature) Lead(t *leader.Term) {
	t.OnCommit(func(op *registry.Op) {
		if op.GetAdmitMember() != nil || op.GetAssignMember() != nil || op.GetRemoveMember() != nil {
			f.wakeRollout()
		}
	})
	t.Go((&rollout{Feature: f, succeeded: map[string]bool{}, deadlines: map[string]time.Time{}}).run)
}

func (r *rollout) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := r.cfg.Cluster.Changed()
		nodes, err := r.advance(ctx)
		if err != nil && ctx.Err() == nil {
			r.cfg.Log.Warn("failed to advance the rollout of settings", "err", err)
		}
		if !slices.ContainsFunc(nodes, isUnfinished) {
			changed = nil
		}
		pause := stepInterval
		if err == nil && !needsPolling(nodes) {
			pause = max(pause, time.Duration(len(nodes))*scanPauseEach)
			clear(r.succeeded)
			select {
			case <-ctx.Done():
			case <-r.wake:
			case <-changed:
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func isUnfinished(n profile.Node) bool {
	return !n.Skipped && (n.State() != profile.Current || n.Failure != "")
}

// needsPolling reports whether progress is possible without a notification. There is none when a voter catches up.
func needsPolling(nodes []profile.Node) bool {
	_, status := profile.NextWave(nodes, nil)
	return slices.ContainsFunc(nodes, func(n profile.Node) bool {
		state := n.State()
		return state == profile.Changing ||
			status != waves.Stopped && (state == profile.Pending || state == profile.Offline && n.Role >= waves.Voter)
	})
}

// advance starts a wave if one is due, and sends the orders. It returns the nodes as they were before the results.
func (r *rollout) advance(ctx context.Context) (nodes []profile.Node, err error) {
	unlock := r.Interlock.Lock()
	err = r.records.Update(ctx, func(tx *leader.Tx[profile.Record]) (err error) {
		nodes, err = r.startWave(tx)
		return err
	})
	unlock()
	if err != nil {
		return nil, err
	}
	results, deadlines := make([]result, len(nodes)), map[string]time.Time{}
	var orders sync.WaitGroup
	for i, n := range nodes {
		if n.State() == profile.Changing {
			deadline, known := r.deadlines[n.Attempt.ID]
			if !known {
				deadline = time.Now().Add(attemptTimeout)
			}
			deadlines[n.Attempt.ID] = deadline
			orders.Go(func() { results[i] = r.sendOrder(ctx, n, deadline, quorumNeeds(n, nodes)) })
		}
	}
	orders.Wait()
	r.deadlines = deadlines
	return nodes, r.records.Update(ctx, func(tx *leader.Tx[profile.Record]) error {
		for i, n := range nodes {
			if err := r.recordResult(tx, n, results[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

// startWave records the attempts of the next wave, and deletes the records of removed members.
func (r *rollout) startWave(tx *leader.Tx[profile.Record]) ([]profile.Node, error) {
	profiles, err := r.profiles.List()
	orphans := tx.Encoded()
	if err != nil || len(profiles)+len(orphans) == 0 {
		return nil, err
	}
	if !reflect.DeepEqual(profiles, r.lastProfiles) {
		r.lastProfiles = profiles
		clear(r.succeeded)
	}
	nodes, err := r.describeNodes(profiles)
	if err != nil {
		return nil, err
	}
	for i, n := range nodes {
		if delete(orphans, n.Peer); nodes[i].ClearObsoleteFailure() {
			tx.Put(n.Peer, nodes[i].Record)
		}
	}
	for peer := range orphans {
		tx.Delete(peer)
	}
	wave, _ := profile.NextWave(nodes, r.succeeded)
	for i := range nodes {
		if n := &nodes[i]; slices.Contains(wave, n.Peer) {
			n.Attempt = profile.Revision{ID: rand.Text(), Digest: n.Wanted.Digest(), Description: descriptionOf(n.Wanted)}
			n.Failure = ""
			tx.Put(n.Peer, n.Record)
		}
	}
	return nodes, nil
}

// quorumNeeds reports whether restarting a node would lose the quorum. An order can arrive long after its wave began.
func quorumNeeds(target profile.Node, nodes []profile.Node) bool {
	if target.Role < waves.Voter {
		return false
	}
	list := make([]waves.Node, len(nodes))
	for i, n := range nodes {
		list[i] = waves.Node{Role: n.Role, Online: n.Peer == target.Peer || n.Online && n.Running != profile.OnTrial}
	}
	return !waves.CanRestartVoter(list)
}

func (r *rollout) sendOrder(ctx context.Context, n profile.Node, deadline time.Time, deferred bool) result {
	o := order{Stored: Stored{ID: n.Attempt.ID}, Timeout: min(max(r.cfg.UnreachableAfter*3/5, 20*time.Second), 3*time.Minute)}
	o.Deferred = deferred
	if o.Withdrawn = n.Attempt.Digest != n.Wanted.Digest(); !o.Withdrawn {
		o.Values = n.Wanted
	}
	if !n.Resend {
		o.Replaces = &n.Applied.ID
	}
	ctx, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	got, err := leader.Call[result](ctx, r.cfg.Client, leader.Request{Method: http.MethodPost, Path: orderPath, Peer: n.Peer}, o)
	switch {
	// Waiting for the published revision keeps the node from appearing diverged.
	case err == nil && (got.Outcome == applied && n.Running == o.ID || failures[got.Outcome] != ""):
		return got
	case err == nil && got.Outcome == busy && n.Role >= waves.Voter:
		return got
	case time.Now().Before(deadline):
		return result{}
	case err != nil:
		return result{Outcome: timedOut, Cause: err.Error()}
	}
	return result{Outcome: timedOut, Cause: "it is busy"}
}

var failures = map[outcome]string{
	rejected: "the node rejected the settings",
	reverted: "the node returned to its previous settings",
	timedOut: "the node did not finish the change in time",
}

func (r *rollout) recordResult(tx *leader.Tx[profile.Record], n profile.Node, got result) error {
	if got.Outcome == "" {
		return nil
	}
	record, _, err := tx.Get(n.Peer) // an admin may have skipped the node in the meantime
	switch got.Outcome {
	case busy: // the quorum must be checked again
		record.Attempt = profile.Revision{}
	case applied:
		overridden := slices.DeleteFunc(slices.Sorted(maps.Keys(n.Wanted)), func(key string) bool {
			return !slices.Contains(got.Overridden, key)
		})
		record = profile.Record{Applied: n.Attempt, Overridden: overridden, Skipped: record.Skipped}
		r.succeeded[n.Peer] = n.Attempt.Digest == n.Wanted.Digest()
	default:
		record.Failure = fmt.Sprintf("%s: %.2500s", failures[got.Outcome], got.Cause)
		if got.Outcome != timedOut {
			record.Attempt.Description = nil
		}
	}
	tx.Put(n.Peer, record)
	r.cfg.Log.Info("change of a node's settings finished", "peer", n.Peer, "name", n.Name, "outcome", got.Outcome)
	return err
}
