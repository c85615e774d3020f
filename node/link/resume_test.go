package link

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/offers/mesos"
	"muster/offers/protocol"
	"muster/offers/view"
)

func masterEvent(id string) *protocol.ViewEvent {
	return view.MasterEvent(&protocol.ViewEvent_Master{Info: &mesos.MasterInfo{
		Id: &id, Ip: new(uint32), Port: new(uint32),
	}})
}

func largeReplica(master string, agents int) *Replica {
	r := NewReplica()
	r.Apply(masterEvent(master))
	for i := range agents {
		r.Apply(agentEvent(fmt.Sprint(master, i)))
	}
	r.Apply(synced)
	return r
}

func TestFollowerResumesFromItsLastPosition(t *testing.T) {
	const agents = 1000
	for _, c := range []struct {
		name       string
		pause      time.Duration
		changes    int
		term       uint64
		nextMaster string
		resumes    bool
	}{
		{name: "no changes", pause: 2 * idleAfter, resumes: true},
		{name: "some changes", pause: resumeFor, changes: agents / 2, resumes: true},
		{name: "more changes than entries", pause: 2 * idleAfter, changes: 2 * agents},
		{name: "too late", pause: 2 * resumeFor, changes: 1},
		{name: "new term", pause: 2 * idleAfter, term: 2, nextMaster: "n"},
		{name: "new master in the same term", pause: 2 * idleAfter, term: 1, nextMaster: "n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, r := newCluster(t), largeReplica("m", agents)
				nodes.lead("a", 1, r)
				b := nodes.node("b")
				read(t, b)
				for round := range 2 {
					r.Apply(agentEvent(fmt.Sprint("while linked ", round)))
					synctest.Sleep(c.pause)
					if c.nextMaster != "" {
						r = largeReplica(fmt.Sprint(c.nextMaster, round), agents+1)
						nodes.lead("a", c.term, r)
					}
					for i := range c.changes {
						r.Apply(agentEvent(fmt.Sprint(round, "-", i%10)))
					}
					before := b.received.Load()
					if got, want := read(t, b), names(r.last()); !slices.Equal(got, want) {
						t.Fatalf("the follower's view (%d agents) differs from the leader's view (%d agents), want "+
							"them equal", len(got), len(want))
					}
					if got := int(b.received.Load() - before); (got == c.changes+1) != c.resumes {
						t.Errorf("the follower received %d events for %d changes, want resumption without a "+
							"snapshot = %v", got, c.changes, c.resumes)
					}
				}
			})
		})
	}
}

func TestTimerOfEarlierViewDoesNotDiscardLaterView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s suspendedView
		s.save(largeReplica("m", 1), 1)
		s.discardIfExpired() // simulates a stale timer that fires for an earlier view
		resumes := func() bool {
			hello := &protocol.Hello{Term: new(uint64(1))}
			s.restore(NewReplica(), hello)
			return hello.ResumePublished != nil
		}
		if !resumes() {
			t.Error("the saved view was discarded immediately, want it kept so that the follower can resume")
		}
		if synctest.Sleep(resumeFor); resumes() {
			t.Errorf("the view is still saved after %v, want it discarded", resumeFor)
		}
	})
}

// TestSnapshotsAreSentOneAtATime queues a follower behind others that never read their snapshots. That follower must be
// told to keep waiting, and must get its view without reconnecting.
func TestSnapshotsAreSentOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, r := newCluster(t), largeReplica("m", 1)
		c.lead("a", 1, r)
		const stalled = 3
		var ends sync.WaitGroup
		defer ends.Wait()
		for range stalled {
			here, there := net.Pipe()
			defer here.Close()
			ends.Go(func() {
				end, err := awaitTransferTurn(t.Context(), newFrames(there), r)
				if err == nil {
					time.Sleep(time.Minute)
					end()
				}
			})
			ends.Go(func() {
				// Discard the reset events that the leader sends to waiting followers.
				for f := newFrames(here); f.next() == nil; {
				}
			})
		}
		synctest.Wait()
		b, began := c.node("b"), time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := b.Snapshot(ctx)
		if waited := time.Since(began); err != nil || waited < maxTransferTurn || waited > stalled*maxTransferTurn {
			t.Errorf("Snapshot() returned %v after %v, want success after %v to %v",
				err, waited, maxTransferTurn, stalled*maxTransferTurn)
		}
		if c.open() != 1 {
			t.Errorf("opened %d links to the leader, want 1", c.open())
		}
	})
}
