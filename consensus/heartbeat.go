package consensus

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// heartbeat waits until the next heartbeat to the peer is due, and then sends it.
func (c *raftTransport) heartbeat(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (err error) {
	time.Sleep(c.heartbeatDelay(id))
	if c.skipHeartbeat(id) {
		*resp = localSuccess(req)
		return nil
	}
	beat := *req
	//lint:ignore SA1019 Raft still fills in this deprecated copy of the header's address, which would only add traffic
	beat.Leader = nil
	if *resp, err = c.sendHeartbeat(context.Background(), id, to, beat); err != nil {
		return err
	}
	if resp.Term > req.Term {
		c.newestTerm.Store(resp.Term)
	} else {
		c.recordContact(id, 0)
	}
	return nil
}

// sendHeartbeat sends a heartbeat immediately and records its round-trip time.
func (c *raftTransport) sendHeartbeat(ctx context.Context, id raft.ServerID, to raft.ServerAddress, req raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse, err error) {
	var took time.Duration
	if c.side != nil && !c.last(id).standby && c.delays.distant(id) {
		resp, took, err = c.sendOnBoth(ctx, to, req)
	} else {
		took, err = c.main.timedCall(to, appendEntries, &req, &resp)
	}
	if err == nil {
		c.delays.recordRoundTrip(id, took)
	}
	return resp, err
}

// heartbeatDelay returns how long to delay the next heartbeat to a peer. Without the delay, Raft would send 10 to 20
// heartbeats per heartbeat timeout, which would be most of an idle leader's work. Heartbeats to all peers are aligned,
// so that the process wakes up only once for all of them.
func (c *raftTransport) heartbeatDelay(id raft.ServerID) time.Duration {
	peer := c.last(id)
	if peer.standby {
		return c.untilNextHeartbeat()
	}
	return min(c.beat-time.Since(peer.at), c.untilNextHeartbeat())
}

// untilNextHeartbeat returns the time until the next round of heartbeats.
func (c *raftTransport) untilNextHeartbeat() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.beat - time.Since(c.since)%c.beat
}

// sendOnBoth sends a heartbeat on both the main and the side connection and returns the first response. A burst of
// traffic or repeated packet loss can stall one connection, but rarely both.
//
// Once a heartbeat has timed out on the main connection, responses on the side connection are ignored. Log entries use
// the main connection, and a leader that cannot replicate them must step down.
func (c *raftTransport) sendOnBoth(
	ctx context.Context, to raft.ServerAddress, req raft.AppendEntriesRequest,
) (raft.AppendEntriesResponse, time.Duration, error) {
	type answer struct {
		resp raft.AppendEntriesResponse
		took time.Duration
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
			began, timeout := time.Now(), way.timeout(to)
			a.took, a.err = way.timedCall(to, appendEntries, &req, &a.resp)
			lane.timedOut.Store(a.err != nil && time.Since(began) >= timeout)
			<-lane.turn
			got <- a
		}()
		return got
	}
	main, side := send(c.main), send(c.side)
	for {
		select {
		case a := <-main:
			return a.resp, a.took, a.err
		case a := <-side:
			if a.err == nil && !c.main.lane(to).timedOut.Load() {
				return a.resp, a.took, nil
			}
		case <-ctx.Done():
			return raft.AppendEntriesResponse{}, 0, context.Cause(ctx)
		}
	}
}

// ping measures the round-trip time to a peer by sending a heartbeat with a stale term. This also establishes the side
// connection before this node becomes the leader and needs it.
func (c *raftTransport) ping(ctx context.Context, id raft.ServerID, term uint64) {
	req := raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(c.self), Addr: []byte(c.self), Term: term,
	}
	_, _ = c.sendHeartbeat(ctx, id, raft.ServerAddress(id), req) // an unreachable peer simply yields no sample
}
