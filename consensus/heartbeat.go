package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// heartbeat sends one when it is time.
func (c *contacts) heartbeat(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (err error) {
	time.Sleep(c.rest(id))
	if *resp, err = c.timed(context.Background(), id, to, *req); err == nil {
		c.heard(id, 0)
	}
	return err
}

// timed sends a heartbeat at once, and notes how long its answer takes.
func (c *contacts) timed(ctx context.Context, id raft.ServerID, to raft.ServerAddress, req raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse, err error) {
	began := time.Now()
	if c.side == nil {
		err = c.main.call(to, appendEntries, &req, &resp)
	} else {
		resp, err = c.bothWays(ctx, to, req)
	}
	if err == nil {
		c.trips.note(id, time.Since(began), time.Now())
	}
	return resp, err
}

// rest is how long a heartbeat to a peer may wait. Raft would send ten to twenty of them in the time after
// which a silent leader is replaced, and an idle leader does little else. They go to all peers
// together, so that the process wakes once for all.
func (c *contacts) rest(id raft.ServerID) time.Duration {
	c.mu.Lock()
	heard := c.peers[id].at
	c.mu.Unlock()
	return min(c.beat-time.Since(heard), c.untilBeat())
}

// untilBeat is how long it is until the next heartbeats go out.
func (c *contacts) untilBeat() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.beat - time.Since(c.since)%c.beat
}

// bothWays sends a heartbeat on the main and on the side connection, and the first answer counts. The
// main one stalls under a burst, either one when a packet is lost twice, and seldom both at once.
// Once the main one has timed out it alone counts: a leader that cannot replicate must step down.
func (c *contacts) bothWays(ctx context.Context, to raft.ServerAddress, req raft.AppendEntriesRequest) (raft.AppendEntriesResponse, error) {
	type answer struct {
		resp raft.AppendEntriesResponse
		err  error
	}
	answered := make(chan struct{})
	defer close(answered)
	send := func(way *pool) <-chan answer {
		got, lane := make(chan answer, 1), way.lane(to)
		go func() {
			select {
			case lane.turn <- struct{}{}:
			case <-answered:
				return
			}
			var a answer
			began := time.Now()
			a.err = way.call(to, appendEntries, &req, &a.resp)
			lane.timedOut.Store(a.err != nil && time.Since(began) >= way.timeout)
			<-lane.turn
			got <- a
		}()
		return got
	}
	main, side := send(c.main), send(c.side)
	for {
		select {
		case a := <-main:
			return a.resp, a.err
		case a := <-side:
			if a.err == nil && !c.main.lane(to).timedOut.Load() {
				return a.resp, nil
			}
		case <-ctx.Done():
			return raft.AppendEntriesResponse{}, context.Cause(ctx)
		}
	}
}

// ping notes how long a peer takes to answer a heartbeat of a term that has passed. So the
// side connection stands, too, before this node comes to lead and needs it.
func (c *contacts) ping(ctx context.Context, id raft.ServerID, term uint64) {
	req := raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(c.self), Addr: []byte(c.self)}, Term: term,
	}
	_, _ = c.timed(ctx, id, raft.ServerAddress(id), req) // of a peer that is away nothing is known
}
