package link

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// countedConn counts the writes to a connection.
type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

type monitoredConn struct{ countedConn }

func (monitoredConn) Monitored() {}

// Use an unmonitored stream to simulate a node of an earlier release. Both require keepalives.
func TestIdleLinkIsSilentOnlyIfBothEndsAreMonitored(t *testing.T) {
	for _, monitored := range [][2]bool{{true, true}, {true, false}, {false, true}} {
		synctest.Test(t, func(t *testing.T) {
			var writes atomic.Int64
			var running sync.WaitGroup
			defer running.Wait()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			end := func(c net.Conn, monitored bool) Stream {
				if monitored {
					return monitoredConn{countedConn{c, &writes}}
				}
				return countedConn{c, &writes}
			}
			dial := func(context.Context, string, string) (Stream, error) {
				here, there := net.Pipe()
				running.Go(func() { _ = Serve(ctx, end(there, monitored[1]), self, Acceptor[up, down](&port{term: 1})) })
				return end(here, monitored[0]), nil
			}
			locator, client := newCompass(), &user{}
			locator.point("leader", 1)
			running.Go(func() {
				_ = NewUplink(self, "agent/1", locator, dial, Acceptor[up, down](&port{}), nil).Run(ctx, client)
			})
			synctest.Wait()
			hellos := writes.Load()
			pass(10 * silence)
			live, links, _ := client.state()
			if silent := writes.Load() == hellos; !live || links != 1 || silent != (monitored[0] && monitored[1]) {
				t.Errorf("with monitored ends %v: link up = %t, links opened = %d, no keepalives = %t; want one "+
					"live link that omits keepalives only if both ends are monitored", monitored, live, links, silent)
			}
		})
	}
}
