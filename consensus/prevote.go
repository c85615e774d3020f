package consensus

import (
	"cmp"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// preVotes prevents split votes. Raft grants a pre-vote to any number of candidates, and relies on random timeouts to
// keep them apart. That fails when the round-trip time is not much shorter than the timeout, as after a sudden change
// of latency. With these rules, only one of two candidates that reach each other increments its term:
//
//   - A candidate that grants a pre-vote ignores the responses to its own requests.
//   - If the requests of two candidates cross, the one that ranks higher denies the other's.
//   - A candidate that has won a peer's pre-vote, or is asking for its vote, denies that peer's request.
//   - A node that has voted denies the requests of other candidates until the winner has had time to contact it.
//
// The rules only withhold pre-votes, so they cannot affect Raft's safety, and each applies for a limited time.
type preVotes struct {
	delays *delays

	mu       sync.Mutex
	yields   uint64                      // incremented to abandon all of this node's pending requests
	rivals   map[raft.ServerID]*campaign // this node's latest request to each voter
	votedFor raft.ServerID
	votedAt  time.Time
}

// campaign is one request of this node for a pre-vote or a vote.
type campaign struct {
	preVote *raft.RequestPreVoteRequest // nil if the request is for a vote
	yields  uint64                      // value of preVotes.yields when the request was made
	pending bool                        // no response yet
	won     time.Time                   // when the peer granted the request; zero if it has not
}

// begin records a request to a peer.
func (p *preVotes) begin(peer raft.ServerID, preVote *raft.RequestPreVoteRequest) *campaign {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := &campaign{preVote: preVote, yields: p.yields, pending: true}
	p.rivals[peer] = c
	return c
}

// finish records the response to a request, and reports whether it grants a request that has not been abandoned.
func (p *preVotes) finish(c *campaign, granted bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.pending = false
	if granted = granted && c.yields == p.yields; granted {
		c.won = time.Now()
	}
	return granted
}

// review sees each of Raft's responses before it is sent, and may turn a granted pre-vote into a denied one.
func (p *preVotes) review(request, response any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch r := response.(type) {
	case *raft.RequestPreVoteResponse:
		if r.Granted = r.Granted && p.mayGrant(request.(*raft.RequestPreVoteRequest)); r.Granted {
			p.yields++
		}
	case *raft.RequestVoteResponse:
		if r.Granted {
			p.votedFor, p.votedAt = raft.ServerID(request.(*raft.RequestVoteRequest).ID), time.Now()
		}
	case *raft.AppendEntriesResponse:
		// Raft handles a heartbeat outside its main loop, which would still increment the term if a pre-vote arrived
		// after the heartbeat has ended the candidacy.
		if r.Success {
			p.yields++
			p.votedFor = ""
		}
	}
}

// mayGrant applies the rules to a peer's request. The caller must hold p.mu.
func (p *preVotes) mayGrant(request *raft.RequestPreVoteRequest) bool {
	peer := raft.ServerID(request.ID)
	if p.votedFor != "" && p.votedFor != peer && time.Since(p.votedAt) < p.delays.timing(p.votedFor).Heartbeat {
		return false
	}
	switch c := p.rivals[peer]; {
	case c == nil || c.yields != p.yields:
		return true
	case c.pending:
		return c.preVote != nil && outranks(request, c.preVote)
	default:
		return time.Since(c.won) >= p.delays.base.Heartbeat
	}
}

// outranks reports whether a is from the better candidate: the one with the newer log or, failing that, the lower ID.
func outranks(a, b *raft.RequestPreVoteRequest) bool {
	return cmp.Or(
		cmp.Compare(a.LastLogTerm, b.LastLogTerm),
		cmp.Compare(a.LastLogIndex, b.LastLogIndex),
		cmp.Compare(string(b.ID), string(a.ID)),
	) > 0
}

// RequestPreVote asks a peer whether it would vote for this node.
func (c *raftTransport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	if c.lost.Load() { // this node could not vote for itself, and would only get in the way of the other candidates
		*resp = raft.RequestPreVoteResponse{Term: req.Term}
		return nil
	}
	campaign := c.incoming.preVotes.begin(id, req)
	// The other followers time out at almost the same moment, and deny the request until they have.
	time.Sleep(c.delays.base.Heartbeat / 10)
	took, err := c.main.timedCall(to, requestPreVote, req, resp)
	if err == nil {
		c.delays.recordRoundTrip(id, took)
	}
	resp.Granted = c.incoming.preVotes.finish(campaign, err == nil && resp.Granted)
	return err
}

// RequestVote asks a peer for its vote.
func (c *raftTransport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	campaign := c.incoming.preVotes.begin(id, nil)
	err := c.main.call(to, requestVote, req, resp)
	c.incoming.preVotes.finish(campaign, err == nil && resp.Granted)
	return err
}
