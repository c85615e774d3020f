package consensus

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"muster/offers/registry"
)

// Quorum is this node's part in the replication of the registry.
type Quorum struct {
	cfg     Config
	tr      Transport
	raftLog hclog.Logger
	replica *replica
	history history
	started atomic.Bool
	pacing  atomic.Pointer[pacing] // nil: all timeouts are as configured
	trips   *roundTrips
	running atomic.Pointer[running]
	reloads sync.Mutex    // of raft's configuration: each changes a part of it
	cut     chan struct{} // 1: a stream of a leader or candidate broke
	news    chan heard    // 1: the last announcement heard
	bids    chan uint64   // 1: how far the log of a voter goes that stands for election, see succession
	tempo   tempo         // pace's

	mu      sync.Mutex
	open    *proposals    // of the leadership under way
	changed chan struct{} // closed at the next change
	fault   error         // why it takes no part, though it runs

	released map[string]time.Time // nodes that are to be no members until then
}

// running is what exists only while Run does.
type running struct {
	raft     *raft.Raft
	contacts *contacts
	store    *store
}

// heard is what an announcement says.
type heard struct {
	term     uint64
	leader   string
	excluded bool // this node is not among the voters
}

// New returns a Quorum that Run will start. It touches no file.
func New(cfg Config, tr Transport) (*Quorum, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if tr.Dial == nil || tr.Listener == nil {
		return nil, errors.New("consensus: no transport")
	}
	q := &Quorum{
		cfg: cfg, tr: tr, raftLog: newRaftLog(cfg.Log),
		cut: make(chan struct{}, 1), news: make(chan heard, 1), bids: make(chan uint64, 1), changed: make(chan struct{}),
		released: map[string]time.Time{}, trips: newRoundTrips(), history: history{added: make(chan struct{}, 1)},
	}
	q.replica = newReplica(q.configured)
	return q, nil
}

// timing is the configuration with the timeouts as they are now.
func (q *Quorum) timing() Config { return q.cfg.slower(q.stretched().times()) }

func (q *Quorum) raftConfig() *raft.Config {
	now, c := q.timing(), raft.DefaultConfig()
	c.LocalID = raft.ServerID(q.cfg.Node)
	c.Logger = q.raftLog
	c.HeartbeatTimeout = now.Heartbeat
	c.ElectionTimeout = now.Heartbeat
	c.LeaderLeaseTimeout = now.lease()
	// New entries are sent at once; this only bounds how long an idle follower waits,
	// at most twice so long, to learn that the last one is committed.
	c.CommitTimeout = now.Heartbeat * 4 / 5
	c.ShutdownOnRemove = false // it must come back without a restart
	c.SnapshotInterval = time.Minute
	c.SnapshotThreshold = 4096
	c.TrailingLogs = trailingLogs
	c.NoLegacyTelemetry = true
	return c
}

// State returns a copy of what this node has applied. On a node that does not
// lead it may be a moment behind.
func (q *Quorum) State() *registry.State { return q.replica.clone() }

// Read lets f look at what this node has applied, without a copy. f must be quick
// and keep nothing but messages, which are never modified.
func (q *Quorum) Read(f func(*registry.State)) {
	q.replica.mu.Lock()
	defer q.replica.mu.Unlock()
	f(q.replica.shown())
}

// Changed is closed at the next change of leader, term or members.
func (q *Quorum) Changed() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.changed
}

// configured notes a committed membership. It comes from raft's goroutine, or,
// before raft runs, from a snapshot.
func (q *Quorum) configured(index uint64) {
	if run := q.running.Load(); run != nil {
		if err := run.store.noteHeld(index); err != nil {
			q.cfg.Log.Warn("the log's reach was not noted", "err", err)
		}
	}
	q.signal()
}

func (q *Quorum) signal() {
	q.mu.Lock()
	defer q.mu.Unlock()
	close(q.changed)
	q.changed = make(chan struct{})
}

// Heard tells the quorum of a verified announcement: who leads in which term,
// with which voters. A node that still takes itself for the leader or a voter
// learns from it that it is not; nothing depends on it being told.
func (q *Quorum) Heard(term uint64, leader string, voters []string) {
	if leader == q.cfg.Node {
		return
	}
	h := heard{term: term, leader: leader, excluded: true}
	for _, v := range voters {
		h.excluded = h.excluded && v != q.cfg.Node
	}
	// Only the last counts.
	for {
		select {
		case q.news <- h:
			return
		default:
		}
		select {
		case <-q.news:
		default:
		}
	}
}

// alone reports whether this node is the only voter.
func (q *Quorum) alone(r *raft.Raft) bool {
	voters := 0
	self := false
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters++
			self = self || s.ID == raft.ServerID(q.cfg.Node)
		}
	}
	return self && voters == 1
}

// standForElection has this node hold an election at once. The only voter has
// nobody to wait for.
func (q *Quorum) standForElection(r *raft.Raft, trans *contacts) {
	id, addr := raft.ServerID(q.cfg.Node), raft.ServerAddress(q.cfg.Node)
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(addr),
	}}
	if err := trans.TimeoutNow(id, addr, req, &raft.TimeoutNowResponse{}); err != nil {
		q.cfg.Log.Debug("election not brought forward", "err", err)
	}
}

// noteCut notes that a stream broke which a peer had opened. Others than the leader open some too, to ask how far this node
// is: their ends say nothing of the leader.
func (q *Quorum) noteCut(peer string) {
	if run := q.running.Load(); run != nil {
		if _, leader := run.raft.LeaderWithID(); leader != "" && string(leader) != peer {
			return
		}
	}
	select {
	case q.cut <- struct{}{}:
	default:
	}
}

func (q *Quorum) noteBid(lastIndex uint64) {
	select {
	case q.bids <- lastIndex:
	default:
	}
}
