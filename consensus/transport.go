package consensus

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// contacts is raft's transport, which takes requests that incoming has checked, and notes what each peer answers:
// when it was last heard, and how much of the log it holds. It replicates
// without pipelining, which the group commit makes needless, so that every
// answer passes through here.
type contacts struct {
	main     *pool
	side     *pool // of heartbeats between far sites; nil elsewhere
	self     raft.ServerID
	trips    *roundTrips
	beat     time.Duration // who has answered is not sent a heartbeat for so long
	damaged  func(error)   // told that an entry of this node's log is
	first    atomic.Uint64 // see listen
	hangs    atomic.Bool   // this node's disk: it may not go on as the leader
	incoming *incoming
	consumed <-chan raft.RPC // see Consumer

	mu    sync.Mutex
	since time.Time // peers are judged by what they did after
	peers map[raft.ServerID]contact
}

type contact struct {
	at    time.Time
	match uint64 // the peer's log equals the leader's up to here
}

func newContacts(s *streams, log hclog.Logger, timeout time.Duration, trips *roundTrips, beat time.Duration, term func() uint64, damaged func(error)) *contacts {
	in := &incoming{streams: s, log: log, term: term, calls: make(chan raft.RPC)}
	go in.serve()
	return &contacts{
		main: newPool(s.Dial, timeout), self: raft.ServerID(s.self), trips: trips, beat: beat, damaged: damaged, incoming: in, consumed: in.calls,
		since: time.Now(), peers: map[raft.ServerID]contact{},
	}
}

// An address is a peer's ID.
func (c *contacts) LocalAddr() raft.ServerAddress { return raft.ServerAddress(c.self) }
func (c *contacts) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}
func (c *contacts) DecodePeer(address []byte) raft.ServerAddress { return raft.ServerAddress(address) }

// AppendEntriesPipeline has raft wait for each answer.
func (c *contacts) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// SetHeartbeatHandler is told heartbeats past the queue of the other requests.
func (c *contacts) SetHeartbeatHandler(f func(raft.RPC)) { c.incoming.setBeat(f) }

// reset forgets all: a new leader gives every member the full time to answer.
func (c *contacts) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since = time.Now()
	clear(c.peers)
}

// last returns when the peer was last heard, zero if not since the last reset.
func (c *contacts) last(id raft.ServerID) contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peers[id]
}

// of returns when the peer was last heard, at the earliest at the last reset.
func (c *contacts) of(id raft.ServerID) contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	if p.at.Before(c.since) {
		p.at = c.since
	}
	return p
}

func (c *contacts) heard(id raft.ServerID, match uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers[id] = contact{time.Now(), max(match, c.peers[id].match)}
}

// forget drops what is known of a peer that is no member any more.
func (c *contacts) forget(id raft.ServerID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.peers, id)
}

func (c *contacts) RequestVote(_ raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return c.main.call(to, requestVote, req, resp)
}

func (c *contacts) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return c.main.call(to, requestPreVote, req, resp)
}

func (c *contacts) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return c.main.call(to, timeoutNow, req, resp)
}

// AppendEntries replicates entries, or is a heartbeat, which has no previous entry.
func (c *contacts) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if c.hangs.Load() {
		return ErrHangs
	}
	if len(req.Entries) == 0 && req.PrevLogEntry == 0 {
		return c.heartbeat(id, to, req, resp)
	}
	for _, e := range req.Entries { // damage here may not become damage there
		if err := verify(e); err != nil {
			c.damaged(err)
			return err
		}
	}
	if err := c.main.call(to, appendEntries, req, resp); err != nil {
		return err
	}
	var match uint64
	if resp.Success {
		match = req.PrevLogEntry + uint64(len(req.Entries))
	}
	c.heard(id, match)
	return nil
}

func (c *contacts) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	conn, err := c.main.take(to)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(c.main.deadline(req)) // fails on a stream that is broken, as the call then does
	err = conn.call(installSnapshot, req, data, resp)
	if err == nil && resp.Success {
		c.heard(id, req.LastLogIndex)
	}
	return err
}
