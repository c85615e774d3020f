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
