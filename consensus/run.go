package consensus

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
)

// Run participates in Raft until ctx is done. It may be called only once. While the data directory is not writable, the
// node stops participating as if it were dead, and Status reports the reason. When the directory becomes writable
// again, the node resumes from the data on disk.
func (q *Quorum) Run(ctx context.Context) error {
	if q.started.Swap(true) {
		return errors.New("consensus: Run was called twice")
	}
	if q.cfg.NeverVotes {
		err := q.tr.Listener.Close()
		<-ctx.Done()
		return err
	}
	if err := q.history.open(q.cfg.Dir); err != nil {
		q.cfg.Log.Warn("failed to load saved quorum events", "err", err)
	}
	var keeper sync.WaitGroup
	// Keep saving the event history after ctx is done, so that it includes the loss of leadership during shutdown.
	noting, noted := context.WithCancel(context.WithoutCancel(ctx))
	keeper.Go(func() { q.saveHistoryLoop(noting) })
	defer keeper.Wait()
	defer noted()
	front := newSharedListener(q.tr.Listener)
	err := q.runRaft(ctx, front)
	for errors.Is(err, ErrStorage) && ctx.Err() == nil {
		q.cfg.Log.Error("data directory is not writable; this node is out of the quorum until it is", "dir", q.cfg.Dir, "err", err)
		q.recordEvent(Event{What: OutOfService, Err: err.Error()})
		q.setFault(err)
		if waitUntilWritable(ctx, q.cfg.Dir) != nil {
			err = nil
			break
		}
		q.cfg.Log.Info("data directory is writable again", "dir", q.cfg.Dir)
		q.recordEvent(Event{What: BackInService})
		err = q.runRaft(ctx, front)
	}
	if err = errors.Join(err, front.close()); err != nil {
		return fmt.Errorf("consensus: %w", err)
	}
	return nil
}

// runRaft runs one Raft instance on the data directory until ctx is done or an error occurs.
func (q *Quorum) runRaft(ctx context.Context, front *sharedListener) error {
	store, err := openStore(q.cfg.Dir, q.raftLog)
	if err != nil {
		return err
	}
	if err := store.checkSnapshotAuthor(); err != nil {
		return errors.Join(err, store.close())
	}
	q.loggedKind.Store(int64(store.loggedKind))
	store.log.hangTimeout = q.diskHangTimeout
	store.log.applied = func() uint64 { return q.Applied().Index }
	q.replica.reset()
	tr := Transport{Dial: q.tr.Dial, DialSide: q.tr.DialSide, Listener: front.open()}
	streams := newStreams(q.cfg.Node, tr, q.onStreamBroken, q.onCandidate)
	trans := q.newRaftTransport(streams, store)
	r, err := q.startRaft(store, trans)
	if err != nil {
		return errors.Join(err, streams.Close(), store.close())
	}
	lead := &leaderMonitor{q: q, raft: r, contacts: trans, store: store, backoffs: map[string]readdBackoff{}}
	var pings sync.WaitGroup
	pinging, stopPings := context.WithCancel(ctx)
	timers, err := newRaftTimers(r)
	if err == nil {
		q.running.Store(&running{r, trans, store, timers})
		q.setFault(nil)
		pings.Go(func() { q.measureLoop(pinging, r, trans) })
		err = q.serve(ctx, lead, timers)
	}
	stopPings()
	applied := r.AppliedIndex()
	stopped := r.Shutdown()
	// Close all streams before waiting, so that a hung peer cannot delay the shutdown.
	err = errors.Join(err, streams.Close(), stopped.Error())
	pings.Wait()
	trans.SetHeartbeatHandler(nil)
	if !errors.Is(err, ErrStorage) {
		err = errors.Join(err, store.recordHighWater(applied), store.raiseFence(q.appliedKind(), applied))
	}
	lead.wait()
	q.running.Store(nil)
	return errors.Join(err, store.close())
}

// term returns the current Raft term, or 0 if Raft is not running.
func (q *Quorum) term() uint64 {
	if run := q.running.Load(); run != nil {
		return run.raft.CurrentTerm()
	}
	return 0
}

// setFault records why this node is not participating in Raft. A nil error clears the fault.
func (q *Quorum) setFault(err error) {
	q.mu.Lock()
	changed := q.fault != nil || err != nil
	q.fault = err
	q.mu.Unlock()
	if changed {
		q.signal()
	}
}

// cachedEntries is the number of log entries that stay in memory. For each follower, Raft reads a new entry and the one
// before it. The number is small because an entry can have a megabyte.
const cachedEntries = 8

// startRaft starts Raft on the given store. Corruption that is found during startup is reported as ErrDamaged.
func (q *Quorum) startRaft(s *store, trans *raftTransport) (r *raft.Raft, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("start on %s: %w: %v", q.cfg.Dir, ErrDamaged, p)
		}
	}()
	s.snaps.opened = q.replica.opened
	cache, err := raft.NewLogCache(cachedEntries, s.log)
	if err != nil {
		return nil, err
	}
	r, err = raft.NewRaft(q.raftConfig(), q.replica, cache, s.log, s.snaps, trans)
	if err != nil && !isStorage(err) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err != nil {
		return nil, fmt.Errorf("start on %s: %w", q.cfg.Dir, err)
	}
	return r, nil
}

// serve runs the background goroutines of a Raft instance until ctx is done or the replica or the log fails. When it
// returns, only OnLead may still be running.
func (q *Quorum) serve(ctx context.Context, lead *leaderMonitor, timers *raftTimers) (err error) {
	r, store := lead.raft, lead.store
	var wg sync.WaitGroup
	// Keep the failure detector running after ctx is done. On a partitioned leader, pending operations fail only after
	// the detector has made the leader step down.
	detecting, stopDetecting := context.WithCancel(context.WithoutCancel(ctx))
	detector := &failureDetector{q: q, raft: r, trans: lead.contacts, timers: timers}
	wg.Go(func() { detector.run(detecting) })
	ctx, stop := context.WithCancel(ctx)
	wg.Go(func() {
		defer stop()
		select {
		case err = <-q.replica.failed:
		case err = <-store.log.broken:
		case <-ctx.Done():
		}
	})
	wg.Go(func() { q.highWaterLoop(ctx, r, store) })
	wg.Go(func() { q.compactLoop(ctx, r, timers) })
	if q.isOnlyVoter(r) && !store.lost.Load() {
		q.standForElection(r, lead.contacts)
	}
	lead.watch(ctx)
	if r.State() == raft.Leader && !q.isOnlyVoter(r) {
		// Transfer leadership, so that the other voters do not have to wait for a timeout.
		if err := r.LeadershipTransfer().Error(); err != nil {
			q.cfg.Log.Info("failed to transfer leadership", "err", err)
		}
	}
	stop()
	stopDetecting()
	wg.Wait()
	return err
}
