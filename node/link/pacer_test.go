package link

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// countedConn counts the calls on the leader's end of a link.
type countedConn struct {
	net.Conn
	writes, deadlines *atomic.Int32
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func (c countedConn) SetWriteDeadline(t time.Time) error {
	c.deadlines.Add(1)
	return c.Conn.SetWriteDeadline(t)
}

func TestOnlyABusyLargeClusterBatchesWritesToAgents(t *testing.T) {
	for _, c := range []struct{ agents, messages, least, most int32 }{
		{agents: minPacedAgents - 1, messages: 2000, least: 2000, most: 2000},
		{agents: minPacedAgents, messages: pacerBurst, least: pacerBurst, most: pacerBurst},
		{agents: minPacedAgents, messages: 2000, least: pacerBurst, most: 450},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			var writes, deadlines, received atomic.Int32
			pacer, p := NewAgentPacer(), &port{term: 1}
			for range c.agents {
				here, there := net.Pipe()
				go ServePaced(ctx, countedConn{there, &writes, &deadlines}, "agent", Acceptor[up, down](p), pacer)
				go func() {
					f := newFrames(here)
					_ = f.writeHello(1)
					_, _ = f.readHello()
					_ = drain(f, fresh[down](), func(down) error { received.Add(1); return nil })
				}()
			}
			synctest.Wait()
			writes.Store(0)
			deadlines.Store(0)

			for i := range c.messages { // five agents get a message per millisecond in turn
				if err := p.downs[i%5].Send(downward("x")); err != nil {
					t.Fatal(err)
				}
				synctest.Sleep(time.Millisecond)
			}
			synctest.Sleep(agentWriteInterval)
			if got := writes.Load(); got < c.least || got > c.most || received.Load() != c.messages {
				t.Errorf("%+v: %d messages arrived in %d writes", c, received.Load(), got)
			}
			if got := deadlines.Load(); got != 5 {
				t.Errorf("%+v: %d deadlines were set, want one for each link", c, got)
			}
		})
	}
}

// writeCounter counts the writes of an uplink.
type writeCounter struct {
	Stream
	writes *atomic.Int32
}

func (s writeCounter) Write(p []byte) (int, error) {
	s.writes.Add(1)
	return s.Stream.Write(p)
}

func TestOnlyABusyAgentOfALargeClusterBatchesItsWrites(t *testing.T) {
	for _, c := range []struct{ nodes, messages, writes int }{
		{nodes: minPacedAgents - 1, messages: 30, writes: 30},
		{nodes: minPacedAgents, messages: uplinkBurst, writes: uplinkBurst},
		{nodes: minPacedAgents, messages: 30, writes: uplinkBurst + 1},
	} {
		bubble(t, func(t *testing.T, w *world) {
			synctest.Wait()
			var writes atomic.Int32
			w.peers["a"], w.compass.size = &port{term: 1}, c.nodes
			w.uplink.dial = func(ctx context.Context, peer, protocol string) (Stream, error) {
				s, err := w.dial(ctx, peer, protocol)
				return writeCounter{s, &writes}, err
			}
			w.compass.point("a", 1)
			w.wantLink(1)
			writes.Store(0)

			for range c.messages {
				if err := w.uplink.Send(upward("x")); err != nil {
					t.Fatal(err)
				}
				synctest.Sleep(time.Millisecond)
			}
			synctest.Sleep(agentWriteInterval)
			if got := len(w.peers["a"].got); got != c.messages || int(writes.Load()) != c.writes {
				t.Errorf("%+v: %d messages arrived in %d writes", c, got, writes.Load())
			}
		})
	}
}

func TestLinkWritesAfterItsWriteDeadlineHasPassed(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		w.peers["a"] = &port{term: 1}
		w.compass.point("a", 1)
		w.wantLink(1)

		pauses := []time.Duration{deadlineRenewal, writeTimeout - deadlineRenewal, 2 * writeTimeout, 0}
		for _, pause := range pauses {
			if err := w.uplink.Send(upward("x")); err != nil {
				t.Fatal(err)
			}
			synctest.Sleep(pause)
		}
		if got := len(w.peers["a"].got); got != len(pauses) {
			t.Errorf("%d messages arrived, want %d", got, len(pauses))
		}
	})
}
