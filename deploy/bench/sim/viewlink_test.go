package sim

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"muster/node/link"
	"muster/offers/view"
)

// fixedLeader is a link.LeaderLocator for a cluster whose leader never changes.
type fixedLeader struct{}

func (fixedLeader) Leader() (link.Leadership, bool) {
	return link.Leadership{Peer: "leader", Term: 1}, true
}
func (fixedLeader) Followers() int           { return 1 }
func (fixedLeader) Changed() <-chan struct{} { return nil }

// meteredConn counts the bytes that are written.
type meteredConn struct {
	net.Conn
	written *atomic.Int64
}

func (c meteredConn) Write(b []byte) (int, error) {
	c.written.Add(int64(len(b)))
	return c.Conn.Write(b)
}

func processCPU(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkViewLink measures state reads on a follower, with a leader that has 10,000 agents and 100,000 tasks. It
// measures the first read, for which the follower must fetch the whole state, and a later read after 1,000 tasks have
// changed. The CPU time includes both nodes.
func BenchmarkViewLink(b *testing.B) {
	s, err := State{Agents: 10_000, Tasks: 10, Frameworks: 100}.Start()
	if err != nil {
		b.Fatal(err)
	}
	var written atomic.Int64
	var running sync.WaitGroup
	newFollower := func() *link.Views {
		return link.NewViews("follower", fixedLeader{}, func(context.Context, string, string) (link.Stream, error) {
			here, there := net.Pipe()
			running.Go(func() { // returns an error when the follower closes the link
				_ = link.ServeView(b.Context(), meteredConn{there, &written}, func() (*link.Replica, uint64) {
					return s.replica, 1
				})
			})
			return here, nil
		}, func() (*link.Replica, uint64) { return nil, 0 }, nil)
	}
	read := func(b *testing.B, follower *link.Views) *view.View {
		ctx, stop := context.WithCancel(b.Context())
		defer running.Wait()
		defer stop()
		running.Go(func() { _ = follower.Run(ctx) }) // always returns nil
		before := processCPU(b)
		written.Store(0)
		v, err := follower.Snapshot(ctx)
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(written.Load())/1e3, "kB/op")
		b.ReportMetric((processCPU(b)-before).Seconds()*1e3, "cpu-ms/op")
		return v
	}
	b.Run("first", func(b *testing.B) {
		for b.Loop() {
			read(b, newFollower())
		}
	})
	b.Run("resumed", func(b *testing.B) {
		follower := newFollower()
		tasks := read(b, follower).Tasks()
		for b.Loop() {
			for i := range 1000 {
				s.replica.Apply(view.TaskEvent(tasks[i*100], nil, false))
			}
			read(b, follower)
		}
	})
}
