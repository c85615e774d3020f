package rewind

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/isolate/lib/backoff"
)

// A node that has seen a later term never registers, so the leader queries the nodes that respond but have no link.

const (
	queryInterval    = time.Second
	maxQueryInterval = 5 * time.Minute // for a node that fails to answer
	queryTimeout     = 3 * time.Second
	queriesPerRound  = 16
	// claimDelay is how long a node must claim a later term before that is reported. A deposed leader steps down sooner.
	claimDelay = 5 * time.Second
)

// inquiry is the progress in querying one node. It is discarded when the node registers or stops responding.
type inquiry struct {
	peer       string
	due        time.Time
	retry      backoff.Backoff
	aheadSince time.Time // zero unless the node's last testimony had a later term
	answered   bool      // the node is not ahead, so it needs no further queries
}

// queryMembers runs until ctx is done. It is idle while all responding nodes have registered or answered.
func (t *term) queryMembers(ctx context.Context) {
	inquiries := map[string]*inquiry{}
	var seen uint64
	for ctx.Err() == nil {
		backoff.Sleep(ctx, queryInterval)
		peers, revision, changed := t.cfg.ChangedSince(seen)
		seen = revision
		inquiries = t.updateInquiries(inquiries, peers)

		var open []*inquiry
		for _, q := range inquiries {
			if !q.answered {
				open = append(open, q)
			}
		}
		slices.SortFunc(open, func(a, b *inquiry) int { return a.due.Compare(b.due) })
		var round sync.WaitGroup
		for _, q := range open[:min(len(open), queriesPerRound)] {
			if !q.due.After(time.Now()) {
				round.Go(func() { t.query(ctx, q) })
			}
		}
		round.Wait()

		var due <-chan time.Time
		if len(open) > 0 {
			due = time.After(time.Until(open[0].due) - queryInterval)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-t.unlinked:
		case <-due:
		}
	}
}

// updateInquiries returns an inquiry for each member that responds and has no link. Such a member already has an
// inquiry, has changed in the directory, or has lost its link.
func (t *term) updateInquiries(old map[string]*inquiry, changed []string) map[string]*inquiry {
	t.mu.Lock()
	defer t.mu.Unlock()
	peers := slices.AppendSeq(changed, maps.Keys(old))
	peers = slices.AppendSeq(peers, maps.Keys(t.closed))
	clear(t.closed)

	current := map[string]*inquiry{}
	slices.Sort(peers)
	for _, peer := range slices.Compact(peers) {
		if t.links[peer] > 0 || !t.cfg.IsAlive(peer) {
			continue
		}
		current[peer] = old[peer]
		if current[peer] == nil {
			retry := backoff.Backoff{Min: queryInterval, Max: maxQueryInterval}
			current[peer] = &inquiry{peer: peer, due: time.Now(), retry: retry}
		}
	}
	for peer := range t.ahead {
		if current[peer] == nil {
			delete(t.ahead, peer)
		}
	}
	return current
}

func (t *term) query(ctx context.Context, q *inquiry) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	t.mu.Lock()
	_, hasEvidence := t.evidence[q.peer]
	request := Query{LeaderBehind: t.ahead[q.peer] || (hasEvidence && t.finding != Finding{})}
	t.mu.Unlock()

	seen, err := t.cfg.Query(ctx, q.peer, request)
	// A node that follows another working leader is evidence that this node has been replaced, not restored.
	if err != nil || (seen.Leader != "" && seen.Leader != t.cfg.Self) {
		t.cfg.Log.Debug("a node without a link gave no testimony", "peer", q.peer, "leader", seen.Leader, "err", err)
		q.due = time.Now().Add(q.retry.Next())
		return
	}
	q.retry.Reset()
	q.due = time.Now().Add(queryInterval)
	if hasEvidence || !t.examine(q.peer, seen.Receipt) {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case seen.Term <= t.Number && seen.Epoch <= t.history.Epoch:
		q.answered = true
		t.checked[q.peer] = true
		delete(t.ahead, q.peer)
	case q.aheadSince.IsZero():
		q.aheadSince = time.Now()
	case time.Since(q.aheadSince) >= claimDelay:
		t.ahead[q.peer] = true
	}
}
