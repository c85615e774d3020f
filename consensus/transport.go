package consensus

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftTransport implements raft.Transport. It delivers the requests that rpcServer has validated, and records when each
// peer last responded and how much of the log it has. Pipelining is disabled so that every response passes through
// here; group commit makes it unnecessary anyway.
type raftTransport struct {
	main        *pool
	side        *pool // for heartbeats between distant sites; nil if the voters are close
	self        raft.ServerID
	trips       *roundTrips
	beat        time.Duration // interval between heartbeats to a responsive peer
	damaged     func(error)   // called when an entry in the local log is found to be corrupt
	firstCommit atomic.Uint64 // first commit index received from a leader; see watchFirstCommit
	hangs       atomic.Bool   // the local disk is hanging, so this node must stop acting as the leader
	incoming    *rpcServer
	consumed    <-chan raft.RPC // channel returned by Consumer

	mu    sync.Mutex
	since time.Time // time of the last reset; only later responses count
	peers map[raft.ServerID]contact
}

type contact struct {
	at    time.Time
	match uint64 // highest index at which the peer's log matches the leader's
}

func newRaftTransport(s *streams, log hclog.Logger, timeout time.Duration, trips *roundTrips, beat time.Duration, term func() uint64, damaged func(error)) *raftTransport {
	in := &rpcServer{streams: s, log: log, term: term, calls: make(chan raft.RPC)}
	go in.serve()
	return &raftTransport{
		main: newPool(s.Dial, timeout), self: raft.ServerID(s.self), trips: trips, beat: beat, damaged: damaged, incoming: in, consumed: in.calls,
		since: time.Now(), peers: map[raft.ServerID]contact{},
	}
}

// LocalAddr returns this node's peer ID, which serves as its Raft address.
func (c *raftTransport) LocalAddr() raft.ServerAddress { return raft.ServerAddress(c.self) }
func (c *raftTransport) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}
func (c *raftTransport) DecodePeer(address []byte) raft.ServerAddress {
	return raft.ServerAddress(address)
}

// AppendEntriesPipeline reports that pipelining is unsupported, so Raft waits for each response.
func (c *raftTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// SetHeartbeatHandler sets the handler for heartbeats, which bypass the queue of other requests.
func (c *raftTransport) SetHeartbeatHandler(f func(raft.RPC)) { c.incoming.setHeartbeatHandler(f) }

// reset clears all recorded contacts, so that a new leader gives every member the full timeout to respond.
func (c *raftTransport) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since = time.Now()
	clear(c.peers)
}

// last returns the last contact with a peer, or the zero value if there has been none since the last reset.
func (c *raftTransport) last(id raft.ServerID) contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peers[id]
}

// lastOrReset is like last, but returns the time of the last reset if the peer has not responded since.
func (c *raftTransport) lastOrReset(id raft.ServerID) contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[id]
	if p.at.Before(c.since) {
		p.at = c.since
	}
	return p
}

func (c *raftTransport) recordContact(id raft.ServerID, match uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers[id] = contact{time.Now(), max(match, c.peers[id].match)}
}

// removePeer deletes the contact record of a peer that is no longer a member.
func (c *raftTransport) removePeer(id raft.ServerID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.peers, id)
}

func (c *raftTransport) RequestVote(_ raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return c.main.call(to, requestVote, req, resp)
}

func (c *raftTransport) RequestPreVote(_ raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return c.main.call(to, requestPreVote, req, resp)
}

func (c *raftTransport) TimeoutNow(_ raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return c.main.call(to, timeoutNow, req, resp)
}

// AppendEntries sends log entries or a heartbeat. A heartbeat is a request with no entries and no previous index.
func (c *raftTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if c.hangs.Load() {
		return ErrHangs
	}
	if len(req.Entries) == 0 && req.PrevLogEntry == 0 {
		return c.heartbeat(id, to, req, resp)
	}
	for _, e := range req.Entries { // do not replicate local corruption to the peer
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
	c.recordContact(id, match)
	return nil
}

func (c *raftTransport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	conn, err := c.main.acquire(to)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(c.main.deadline(req)) // fails only on a broken stream, which the call then reports
	err = conn.call(installSnapshot, req, data, resp)
	if err == nil && resp.Success {
		c.recordContact(id, req.LastLogIndex)
	}
	return err
}
