package node

import (
	"context"
	"errors"
	"net/http"
	"time"

	"muster/consensus"
	"muster/node/feature"
	"muster/node/migrate"
	"muster/offers/registry"
	"muster/telemetry/metrics"
)

// slowWrite is the latency above which a write counts as slow. Even writes between distant sites are faster, so a slow
// write indicates a disk or network problem.
const slowWrite = time.Second

// newTerms connects the features to Raft, and measures their writes. Mesos: src/master/registrar.cpp.
func newTerms(quorum feature.Log, set *metrics.Set) *feature.Terms {
	timer, slow := set.Timer("registrar/state_store"), set.Counter("registrar/state_store_slow")
	terms := feature.NewTerms(raftLog{quorum}, func(took time.Duration, err error) {
		if took > slowWrite {
			slow.Inc()
		}
		if err == nil {
			timer.Observe(took)
		}
	})
	set.Gauges(func(emit metrics.Emit) {
		pending, stalled := terms.Backlog() // reveals hanging writes, which never count as slow
		emit("registrar/queued_operations", float64(pending))
		emit("registrar/stalled_secs", stalled.Seconds())
	})
	return terms
}

// raftLog gives the quorum's errors their HTTP statuses.
type raftLog struct{ feature.Log }

func (l raftLog) Propose(op *registry.Op, done func(error)) {
	l.Log.Propose(op, func(err error) {
		switch {
		case errors.Is(err, consensus.ErrNotLeader):
			err = feature.ErrNotLeading
		case errors.Is(err, consensus.ErrOutcomeUnknown), errors.Is(err, consensus.ErrBusy):
			err = &feature.Error{Status: http.StatusServiceUnavailable, Err: err}
		}
		done(err)
	})
}

// currentTerm is the master's registry. The master runs only within a term.
type currentTerm struct{ terms *feature.Terms }

func (c currentTerm) Propose(op *registry.Op, done func(error)) { c.terms.Current().Propose(op, done) }

// migrateState converts the replicated state and facts, the leader's copy of it. These are the only writes outside a
// term: they must be committed before any feature reads a record.
func (n *Node) migrateState(ctx context.Context, facts *registry.State) error {
	commit := func(op *registry.Op) error {
		result := make(chan error, 1)
		n.quorum.Propose(op, func(err error) { result <- err })
		select {
		case err := <-result:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return migrate.State(facts, commit, n.log)
}
