package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// Run takes part in the quorum until ctx ends. It may be called once. While the
// folder cannot be written to it takes no part, as if the node were dead, and
// Status says why; when it can be again, it goes on from what is there.
func (q *Quorum) Run(ctx context.Context) error {
	if q.started.Swap(true) {
		return errors.New("consensus: run was called before")
	}
	if err := q.history.open(q.cfg.Dir); err != nil {
		q.cfg.Log.Warn("earlier events not read", "err", err)
	}
	var keeper sync.WaitGroup
	noting, noted := context.WithCancel(context.WithoutCancel(ctx)) // the end of a leadership is an event, too
	keeper.Go(func() { q.keepHistory(noting) })
	defer keeper.Wait()
	defer noted()
	if err := q.loadFit(); err != nil {
		q.cfg.Log.Warn("the distance of voters not read", "err", err)
	}
	front := newFront(q.tr.Listener)
	err := q.retimed(ctx, front)
	for errors.Is(err, ErrStorage) && ctx.Err() == nil {
		q.cfg.Log.Error("the quorum goes on without this node until its folder can be written to", "dir", q.cfg.Dir, "err", err)
		q.note(Event{What: OutOfService, Err: err.Error()})
		q.setFault(err)
		if awaitRoom(ctx, q.cfg.Dir) != nil {
			err = nil
			break
		}
		q.cfg.Log.Info("the folder can be written to again", "dir", q.cfg.Dir)
		q.note(Event{What: BackAgain})
		err = q.retimed(ctx, front)
	}
	if err = errors.Join(err, front.close()); err != nil {
		return fmt.Errorf("consensus: %w", err)
	}
	return nil
}

// errTempo ends an attempt: raft's lease is set when it starts, and never after.
var errTempo = errors.New("the quorum's timeouts change")

// retimed is attempt, again each time that the tempo changes.
func (q *Quorum) retimed(ctx context.Context, front *front) (err error) {
	for again := true; again && err == nil && ctx.Err() == nil; {
		again, err = q.attempt(ctx, front)
	}
	return err
}

// attempt runs raft on what the folder holds, until ctx ends or that fails, or it is to be
// run again with other timeouts.
func (q *Quorum) attempt(ctx context.Context, front *front) (again bool, err error) {
	store, err := openStore(q.cfg.Dir, q.raftLog)
	if err != nil {
		return false, err
	}
	q.replica.reset()
	streams := newStreams(q.cfg.Node, Transport{Dial: q.tr.Dial, DialSide: q.tr.DialSide, Listener: front.open()}, q.noteCut, q.noteBid)
	trans := newContacts(streams, q.raftLog, q.timing().rpcTimeout(), q.trips, q.cfg.beat(), q.term, q.replica.fail)
	if q.stretched().fit > 1 && q.tr.DialSide != nil {
		trans.side = newPool(streams.DialSide, trans.main.timeout)
	}
	if store.lost.Load() {
		defer trans.listen()()
	}
	r, err := q.startRaft(store, trans)
	if err == nil {
		q.running.Store(&running{r, trans, store})
		q.setFault(nil)
		lead := &leading{q: q, raft: r, contacts: trans, store: store, bars: map[string]bar{}}
		if err = q.serve(ctx, lead, store); err == errTempo {
			again, err = true, nil
		}
		applied := r.AppliedIndex()
		stopped := r.Shutdown()
		// A peer that hangs must not delay the end: cut all streams first.
		err = errors.Join(err, streams.Close(), stopped.Error())
		trans.SetHeartbeatHandler(nil)
		if !errors.Is(err, ErrStorage) {
			err = errors.Join(err, store.noteHeld(applied))
		}
		lead.wait()
		q.running.Store(nil)
	}
	return again, errors.Join(err, streams.Close(), store.close())
}

// term is that of this node's raft, 0 while none runs.
func (q *Quorum) term() uint64 {
	if run := q.running.Load(); run != nil {
		return run.raft.CurrentTerm()
	}
	return 0
}

// setFault notes why this node takes no part; nil if it does.
func (q *Quorum) setFault(err error) {
	q.mu.Lock()
	changed := q.fault != nil || err != nil
	q.fault = err
	q.mu.Unlock()
	if changed {
		q.signal()
	}
}

// startRaft starts raft on what the folder holds. Damage that it meets only
// then is told as such.
func (q *Quorum) startRaft(s *store, trans *contacts) (r *raft.Raft, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("start on %s: %w: %v", q.cfg.Dir, ErrDamaged, p)
		}
	}()
	s.snaps.opened = q.replica.opened
	r, err = raft.NewRaft(q.raftConfig(), q.replica, s.log, s.log, s.snaps, trans)
	if err != nil && !isStorage(err) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, fmt.Errorf("start on %s: %w", q.cfg.Dir, err)
	}
	return r, nil
}

// serve runs the goroutines around raft until ctx ends, or the replica fails,
// and nothing but OnLead is left of a leadership.
func (q *Quorum) serve(ctx context.Context, lead *leading, store *store) (err error) {
	r := lead.raft
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	retime := make(chan struct{})
	wg.Go(func() { q.pace(ctx, r, lead.contacts, retime) })
	wg.Go(func() {
		defer stop()
		select {
		case <-retime:
			err = errTempo
		case err = <-q.replica.failed:
		case err = <-store.log.broken:
		case <-ctx.Done():
		}
	})
	wg.Go(func() { q.keepNotes(ctx, r, store) })
	wg.Go(func() { q.compact(ctx, r) })
	wg.Go(func() { q.measure(ctx, r, lead.contacts) })
	if q.alone(r) {
		q.standForElection(r, lead.contacts)
	}
	lead.watch(ctx)
	if r.State() == raft.Leader && !q.alone(r) {
		// Orderly: the next leader need not first find out that this one is gone.
		if err := r.LeadershipTransfer().Error(); err != nil {
			q.cfg.Log.Info("leadership not handed over", "err", err)
		}
	}
	stop()
	wg.Wait()
	return err
}
