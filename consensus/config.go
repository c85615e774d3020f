package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"muster/consensus/elect"
	"muster/offers/registry"
)

var (
	// ErrNotLeader: the operation was not taken; another node leads, or none.
	ErrNotLeader = errors.New("not the leader")
	// ErrBusy: the operation was not taken; too many are pending.
	ErrBusy = errors.New("too many operations are pending")
	// ErrUncertain: leadership was lost while the operation was under way. It
	// may be committed, now or by the next leader.
	ErrUncertain = errors.New("leadership lost before the operation's fate was known")
	// ErrDeposed is the cause that ends OnLead's context when this node no longer leads.
	ErrDeposed = errors.New("no longer the leader")
	// ErrStopped is the cause that ends OnLead's context when Run ends.
	ErrStopped = errors.New("quorum stopped")
	// ErrBootstrapped: the folder already holds the log of a cluster.
	ErrBootstrapped = errors.New("already bootstrapped")
	// ErrInUse: another process works in the folder.
	ErrInUse = errors.New("in use by another process")
	// ErrDamaged: what the folder holds cannot be read.
	ErrDamaged = errors.New("stored log or snapshot is damaged")
)

// Config says where and how a Quorum runs.
type Config struct {
	Node      string        // this node's peer ID
	Dir       string        // holds the log and the snapshots; made if absent
	Heartbeat time.Duration // a leader that is silent for longer is replaced [500ms]
	DeadAfter time.Duration // a member that is silent for longer can be replaced [4 × Heartbeat]
	CalmAfter time.Duration // the members are the same and answer for so long, and voters may be exchanged for better ones [60 × Heartbeat]
	Voters    int           // how many nodes vote once there are enough; odd [3]
	Standbys  int           // how many more keep the log; below 0 none [2]
	Pending   int           // operations that may wait for their commit [8192]
	Log       *slog.Logger  // [discard]

	// Nodes is the live view of the directory. The leader asks a few times a
	// second; without it the quorum stays as it is.
	Nodes func() []elect.Node

	// Knows tells the newest kind of operation that a member's version knows, 0 if nobody can tell. Newer ones than
	// Common are proposed only when all members know them [all know all].
	Knows  func(node string) int
	Common int // kinds up to it are known by every version [registry.CommonKind]

	// OnLead runs in a goroutine of its own each time this node leads and has
	// applied everything committed before. state is its own copy. ctx ends, with
	// ErrDeposed or ErrStopped as its cause, when the node no longer leads; the
	// next OnLead waits until this one has returned. If it returns while the node
	// still leads, the node gives the leadership away, or, alone, runs it again.
	OnLead func(ctx context.Context, term uint64, state *registry.State)
}

// Transport carries raft's streams between members. Closing a stream must
// unblock both its ends. RemoteAddr of one that Listener accepts is the peer that
// opened it, proven: no other is let speak on it. The Quorum closes Listener when Run ends.
// Ended, which may be nil, says whether a peer's process has ended for sure: then nobody waits for it to answer.
// DialSide, which may be nil too, opens a stream that does not wait behind those of Dial, nor behind others.
type Transport struct {
	Dial     func(ctx context.Context, peer string) (net.Conn, error)
	DialSide func(ctx context.Context, peer string) (net.Conn, error)
	Listener net.Listener
	Ended    func(ctx context.Context, peer string) bool
}

func (c Config) withDefaults() (Config, error) {
	switch {
	case c.Node == "":
		return c, errors.New("consensus: no node ID")
	case c.Dir == "":
		return c, errors.New("consensus: no folder")
	case c.Voters != 0 && (c.Voters < 0 || c.Voters%2 == 0):
		return c, fmt.Errorf("consensus: %d voters: want an odd number", c.Voters)
	case c.Heartbeat != 0 && c.Heartbeat < 20*time.Millisecond:
		return c, fmt.Errorf("consensus: heartbeat %s: want at least 20ms", c.Heartbeat)
	}
	c.Heartbeat = cmp.Or(c.Heartbeat, 500*time.Millisecond)
	c.DeadAfter = cmp.Or(c.DeadAfter, 4*c.Heartbeat)
	c.CalmAfter = cmp.Or(c.CalmAfter, 60*c.Heartbeat)
	c.Voters = cmp.Or(c.Voters, 3)
	c.Standbys = max(0, cmp.Or(c.Standbys, 2))
	c.Pending = cmp.Or(c.Pending, 8192)
	c.Common = cmp.Or(c.Common, registry.CommonKind)
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c, nil
}

// slower has all timeouts so many times as long, but for those of whoever waits for an answer.
func (c Config) slower(times float64) Config {
	for _, d := range []*time.Duration{&c.Heartbeat, &c.DeadAfter, &c.CalmAfter} {
		*d = time.Duration(float64(*d) * times)
	}
	return c
}

// fit is how many times as long timeouts have to be where answers take so long: within a lease a heartbeat
// goes out and is answered, though a packet was lost and sent again, and all takes half as long again on a busy machine.
func (c Config) fit(roundTrip time.Duration) float64 {
	if roundTrip == 0 {
		return 1
	}
	const resent = 200 * time.Millisecond // and a round trip: the least time after which TCP does so
	answered := c.beat() + 2*roundTrip + min(resent, 10*(roundTrip-nearby))
	return max(1, float64(answered)*margin/float64(c.lease()))
}

const margin = 1.5

// lease is how long a leader goes on without hearing from a quorum.
func (c Config) lease() time.Duration { return c.Heartbeat * 17 / 20 }

// beat is how long a peer is left without a heartbeat. What is left of a lease is how late one may be.
func (c Config) beat() time.Duration { return c.Heartbeat / 2 }

// hurry is how soon a follower gives up a leader that is probably gone: later
// than the lease, so that a leader that is not gone has ended by then. Raft takes
// no shorter timeout than the lease, so neither can be set without the other.
func (c Config) hurry() time.Duration { return c.lease() + c.Heartbeat/10 }

// rpcTimeout bounds one exchange with a peer.
func (c Config) rpcTimeout() time.Duration { return max(5*c.Heartbeat, time.Second) }
