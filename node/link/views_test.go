package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"muster/offers/mesos"
	"muster/offers/mesos/master"
	"muster/offers/protocol"
	"muster/offers/view"
)

func names(v *view.View) []string {
	var out []string
	for _, a := range v.RecoveredAgents() {
		out = append(out, a.GetHostname())
	}
	return out
}

func completeReplica(agents ...string) *Replica {
	r := NewReplica()
	for _, a := range agents {
		r.Apply(agentEvent(a))
	}
	r.Apply(synced)
	return r
}

func TestSnapshotWaitsForCompleteView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewReplica()
		got := make(chan *view.View, 1)
		go func() {
			v, err := r.Snapshot(t.Context())
			if err != nil {
				t.Error(err)
			}
			got <- v
		}()
		r.Apply(agentEvent("a"))
		synctest.Wait()
		select {
		case <-got:
			t.Fatal("Snapshot() returned while the view was incomplete, want it to block")
		default:
		}
		r.Apply(agentEvent("b"), synced)
		wantStrings(t, names(<-got), "a", "b")
	})
}

func TestSnapshotIsSharedUntilTheViewChanges(t *testing.T) {
	r := completeReplica("a")
	one, err1 := r.Snapshot(t.Context())
	two, err2 := r.Snapshot(t.Context())
	if err1 != nil || err2 != nil || one != two {
		t.Fatal("two Snapshot() calls on an unchanged view returned different copies or failed, want one shared copy:",
			err1, err2)
	}
	r.Apply(agentEvent("b"))
	wantStrings(t, names(one), "a")
	three, err := r.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wantStrings(t, names(three), "a", "b")
}

func TestWatchReceivesEventsAfterSnapshot(t *testing.T) {
	r := completeReplica("a")
	w, err := r.Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Apply(agentEvent("b"), agentEvent("c"))
	wantStrings(t, names(w.Snapshot), "a")
	for _, want := range []string{"b", "c"} {
		e, err := w.Next(t.Context())
		if err != nil || e.GetRecoveredAgent().GetHostname() != want {
			t.Fatalf("next: %v, %v, want %s", e, err, want)
		}
	}
}

func TestOnlySlowWatcherIsDropped(t *testing.T) {
	r := completeReplica()
	slow, err := r.Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	quick, err := r.Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	e := agentEvent("a")
	for range watchSize + 1 {
		r.Apply(e)
		if _, err := quick.Next(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for err = nil; err == nil; {
		_, err = slow.Next(t.Context())
	}
	if !errors.Is(err, ErrSlowPeer) {
		t.Fatalf("the slow watcher got %v, want ErrSlow", err)
	}
	r.Apply(e)
	if _, err := quick.Next(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(r.watchers) != 1 {
		t.Fatalf("%d watchers are registered, want 1", len(r.watchers))
	}
}

func TestWatchEndsWhenViewIsRebuilt(t *testing.T) {
	for name, end := range map[string]func(*Replica){
		"reset": func(r *Replica) {
			r.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_Reset_{Reset_: &protocol.Reset{}}})
		},
		"end of leadership": (*Replica).Invalidate,
	} {
		t.Run(name, func(t *testing.T) {
			r := completeReplica("a")
			w, err := r.Watch(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			end(r)
			if _, err := w.Next(t.Context()); !errors.Is(err, ErrWatchEnded) {
				t.Fatalf("Next() returned %v, want ErrWatchEnded", err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := r.Snapshot(ctx); err == nil {
				t.Fatal("Snapshot() succeeded while the view was incomplete, want an error")
			}
		})
	}
}

func TestReplicaSupportsConcurrentReadsAndWrites(t *testing.T) {
	r := completeReplica()
	var group sync.WaitGroup
	for range 4 {
		group.Go(func() {
			for range 200 {
				v, err := r.Snapshot(t.Context())
				if err != nil {
					t.Error(err)
					return
				}
				_ = names(v)
			}
		})
	}
	for i := range 200 {
		r.Apply(agentEvent(fmt.Sprint(i)))
	}
	group.Wait()
}

// cluster is a set of nodes that read each other's views.
type cluster struct {
	t       *testing.T
	ctx     context.Context
	compass *compass
	mu      sync.Mutex
	leading map[string]*Replica
	serving sync.WaitGroup
	streams int
}

func newCluster(t *testing.T) *cluster {
	ctx, cancel := context.WithCancel(t.Context())
	c := &cluster{t: t, ctx: ctx, compass: newCompass(), leading: map[string]*Replica{}}
	t.Cleanup(func() { cancel(); c.serving.Wait() })
	return c
}

func (c *cluster) at(node string) LeaderReplicaFunc {
	return func() (*Replica, uint64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if r := c.leading[node]; r != nil {
			at, _ := c.compass.Leader()
			return r, at.Term
		}
		return nil, 0
	}
}

// lead makes a node the leader, with r as its view.
func (c *cluster) lead(node string, term uint64, r *Replica) {
	c.mu.Lock()
	for _, old := range c.leading {
		defer old.Invalidate()
	}
	c.leading = map[string]*Replica{node: r}
	c.mu.Unlock()
	c.compass.point(node, term)
}

func (c *cluster) node(name string) *Views {
	v := NewViews(name, c.compass, c.dial, c.at(name), nil)
	c.serving.Go(func() { _ = v.Run(c.ctx) })
	return v
}

func (c *cluster) dial(_ context.Context, peer, _ string) (Stream, error) {
	here, there := net.Pipe()
	c.mu.Lock()
	c.streams++
	c.mu.Unlock()
	c.serving.Go(func() { _ = ServeView(c.ctx, there, c.at(peer)) })
	return here, nil
}

func (c *cluster) open() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.streams
}

func read(t *testing.T, v *Views) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	s, err := v.Snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return names(s)
}

func TestEveryNodeReadsTheLeadersView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		r := completeReplica("x")
		c.lead("a", 1, r)
		a, b := c.node("a"), c.node("b")
		wantStrings(t, read(t, a), "x")
		wantStrings(t, read(t, b), "x")
		r.Apply(agentEvent("y"))
		synctest.Wait()
		wantStrings(t, read(t, b), "x", "y")
	})
}

func TestReadWaitsForLastReceivedPosition(t *testing.T) {
	for _, reader := range []string{"a", "b"} {
		t.Run("at "+reader, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				r := completeReplica("x") // the replica has published two events
				c.lead("a", 3, r)
				n := c.node(reader)
				n.Observe(Position{Term: 3, Published: 3})
				got := make(chan []string, 1)
				go func() { got <- read(t, n) }()
				synctest.Sleep(time.Second)
				if len(got) > 0 {
					t.Fatalf("the read returned %q, want it to wait until the view includes the last received update",
						<-got)
				}
				r.Apply(agentEvent("y"))
				wantStrings(t, <-got, "x", "y")

				n.Observe(Position{Term: 4, Published: 1})
				go func() { got <- read(t, n) }()
				synctest.Sleep(time.Second)
				if len(got) > 0 {
					t.Fatalf("the read returned %q from an old leader, want it to wait for the new leader's view",
						<-got)
				}
				c.lead("c", 4, completeReplica("z"))
				wantStrings(t, <-got, "z")
				n.Observe(Position{Term: 3, Published: 1000}) // a late message from a deposed leader
				wantStrings(t, read(t, n), "z")
			})
		})
	}
}

func TestReplicaIsKeptOnlyWhileItIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.lead("a", 1, completeReplica("x"))
		b := c.node("b")
		synctest.Sleep(time.Minute)
		if c.open() != 0 {
			t.Fatal("a link to the leader was opened although nothing reads the view, want no link")
		}
		wantStrings(t, read(t, b), "x")
		synctest.Sleep(2 * idleAfter)
		wantStrings(t, read(t, b), "x")
		if c.open() != 2 {
			t.Fatalf("opened %d streams to the leader for two reads separated by an idle period, want 2", c.open())
		}
	})
}

func TestReaderThatWaitsOutlivesAChangeOfLeader(t *testing.T) {
	for _, next := range []string{"b", "c"} {
		t.Run("to "+next, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.lead("a", 1, NewReplica()) // this replica never becomes complete
				b := c.node("b")
				got := make(chan []string, 1)
				go func() { got <- read(t, b) }()
				synctest.Sleep(time.Second)
				c.lead(next, 2, completeReplica("new"))
				wantStrings(t, <-got, "new")
			})
		})
	}
}

func TestWatchOfARemoteViewEndsWithItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.lead("a", 1, completeReplica("x"))
		b := c.node("b")
		w, done, err := b.Watch(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c.lead("c", 2, completeReplica("x", "y"))
		for err == nil {
			_, err = w.Next(t.Context())
		}
		done()
		if !errors.Is(err, ErrWatchEnded) {
			t.Fatalf("the watch ended with %v, want ErrWatchEnded", err)
		}
		wantStrings(t, read(t, b), "x", "y")
	})
}

func TestEndedReturnsPreviousLeadersCompletedTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		r := completeReplica("x")
		framework, id := "f", "t"
		r.Apply(
			view.FrameworkEvent(&master.Response_GetFrameworks_Framework{Active: new(bool), Connected: new(bool), Recovered: new(bool), FrameworkInfo: &mesos.FrameworkInfo{
				Id: &mesos.FrameworkID{Value: &framework}, User: &id, Name: &id,
			}}),
			view.TaskEvent(&mesos.Task{
				Name: &id, TaskId: &mesos.TaskID{Value: &id}, FrameworkId: &mesos.FrameworkID{Value: &framework}, AgentId: &mesos.AgentID{Value: &id}, State: mesos.TaskState_TASK_FINISHED.Enum(),
			}, nil, false),
			view.TaskRemovedEvent(framework, id, true),
		)
		c.lead("a", 1, r)
		b := c.node("b")
		knows := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			if got := b.CompletedTasks(); len(got) != want {
				t.Errorf("%s: Ended() = %v, want %d completed tasks", when, got, want)
			}
		}
		knows("before it was read", 0)
		read(t, b)
		knows("while it leads", 1)
		c.lead("b", 2, completeReplica())
		knows("after its end", 1)
	})
}

func TestReadWithoutALeaderEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		b := c.node("b")
		why := errors.New("no leader in time")
		ctx, cancel := context.WithTimeoutCause(t.Context(), 5*time.Second, why)
		defer cancel()
		if _, err := b.Snapshot(ctx); !errors.Is(err, why) || errors.Is(err, ErrViewPending) {
			t.Fatalf("Snapshot() without a leader returned %v, want the context's cause and not ErrViewPending", err)
		}
	})
}

// TestAReaderWaitsForAViewThatLags checks that a read completes even if the replica lags constantly. The node has
// always been told of more events than its replica has received.
func TestAReaderWaitsForAViewThatLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		r := completeReplica() // the replica has published one event
		c.lead("a", 1, r)
		b := c.node("b")
		var reported sync.WaitGroup
		defer reported.Wait()
		reported.Go(func() {
			for i := range uint64(200) {
				b.Observe(Position{Term: 1, Published: i + 30})
				synctest.Sleep(100 * time.Millisecond)
				r.Apply(agentEvent(fmt.Sprint(i)))
			}
		})
		synctest.Sleep(time.Millisecond)
		soon, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := b.Snapshot(soon); !errors.Is(err, ErrViewPending) {
			t.Errorf("read with a short timeout: got %v, want ErrArriving", err)
		}
		if got := read(t, b); len(got) < 38 {
			t.Errorf("the view has %d agents, want at least the 38 that were already reported", len(got))
		}
	})
}

func TestLargeViewArrivesWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		r := NewReplica()
		for i := range 5000 {
			r.Apply(&protocol.ViewEvent{Event: &protocol.ViewEvent_RecoveredAgent{RecoveredAgent: &mesos.AgentInfo{
				Id: &mesos.AgentID{Value: new(fmt.Sprintf("%06d", i))}, Hostname: new(fmt.Sprint(i)),
			}}})
		}
		r.Apply(synced)
		c.lead("a", 1, r)
		if got := read(t, c.node("b")); len(got) != 5000 {
			t.Fatalf("the replicated view has %d agents, want 5000", len(got))
		}
	})
}

func TestViewLinkReleasesInitialSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		r := completeReplica("x")
		c.lead("a", 1, r)
		b := c.node("b")
		wantStrings(t, read(t, b), "x")
		old, err := r.Snapshot(t.Context()) // the snapshot that b's link started with
		if err != nil {
			t.Fatal(err)
		}
		kept := weak.Make(old)
		r.Apply(agentEvent("y"))
		synctest.Wait()
		wantStrings(t, read(t, b), "x", "y")
		runtime.GC()
		if kept.Value() != nil {
			t.Error("the link's initial snapshot is still in memory, want it garbage collected")
		}
	})
}
