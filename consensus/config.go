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
	// ErrNotLeader means that the operation was rejected because this node is not the leader.
	ErrNotLeader = errors.New("not the leader")
	// ErrBusy means that the operation was rejected because too many operations are pending.
	ErrBusy = errors.New("too many operations are pending")
	// ErrOutcomeUnknown means that leadership was lost while the operation was in flight. The operation may already be
	// committed, or the next leader may still commit it.
	ErrOutcomeUnknown = errors.New("leadership was lost before the outcome of the operation was known")
	// ErrDeposed is the cancellation cause of OnLead's context when this node loses leadership.
	ErrDeposed = errors.New("no longer the leader")
	// ErrStopped is the cancellation cause of OnLead's context when Run shuts down.
	ErrStopped = errors.New("quorum stopped")
	// ErrBootstrapped means that the data directory already contains a cluster's log.
	ErrBootstrapped = errors.New("already bootstrapped")
	// ErrInUse means that another process has locked the data directory.
	ErrInUse = errors.New("in use by another process")
	// ErrDamaged means that the stored log or snapshot is corrupt.
	ErrDamaged = errors.New("stored log or snapshot is damaged")
)

// DefaultStandbys is the default of Config.Standbys.
const DefaultStandbys = 2

// Config configures a Quorum. Defaults are shown in brackets.
type Config struct {
	Node        string        // this node's peer ID
	Dir         string        // directory for the log and snapshots; created if missing
	Heartbeat   time.Duration // base of all timeouts; an unresponsive leader is replaced after 1.5 × Heartbeat [500ms]
	DeadAfter   time.Duration // time after which an unresponsive member may be replaced [4 × Heartbeat]
	StableAfter time.Duration // how long membership must be stable before voters are rebalanced [60 × Heartbeat]
	Voters      int           // target number of voters; must be odd [3]
	Standbys    int           // number of non-voters that replicate the log; negative for none [2]
	MaxPending  int           // maximum number of operations queued for commit [32768]
	Log         *slog.Logger  // destination of log messages [discard]

	// NeverVotes is set on a node that can never be a Raft member. On such a node, Run does not start Raft, which saves
	// a preallocated log segment and Raft's timers.
	NeverVotes bool

	// Nodes returns the cluster's current nodes from the peer directory. The leader calls it twice per second, and less
	// often in a large cluster. If Nodes is nil, the leader never changes the Raft membership.
	Nodes func() []elect.Node

	// ClusterSize is optional. It returns the number of nodes, including workers. A large cluster waits longer for an
	// unresponsive leader.
	ClusterSize func() int

	// DelayCampaign is optional. It reports whether this voter should let the others campaign first when the leader has
	// exited, because it would take longer to become a working leader.
	DelayCampaign func() bool

	// SupportedKind returns the newest operation kind that a member's software version supports, or 0 if the version is
	// unknown. If SupportedKind is nil, every member is assumed to support every kind.
	SupportedKind func(node string) int

	// OnLead runs in its own goroutine each time this node becomes the leader, after all previously committed entries
	// have been applied. The state argument is a private copy.
	//
	// When the node stops leading, ctx is canceled with cause ErrDeposed or ErrStopped. Calls of OnLead never overlap.
	// If OnLead returns while the node is still the leader, the node transfers leadership. If there is no other voter,
	// the node calls OnLead again instead.
	OnLead func(ctx context.Context, term uint64, state *registry.State)
}

// Transport carries Raft's streams between members. Closing a stream must unblock both of its ends.
//
// The RemoteAddr of a stream accepted by Listener must be the authenticated ID of the peer that opened it; requests
// that name another sender are rejected. The Quorum closes Listener when Run returns.
//
// Ended is optional. It reports whether a peer's process has definitely exited, which lets followers skip the heartbeat
// timeout. DialSide is also optional. It opens a stream that is not delayed by traffic on other streams.
type Transport struct {
	Dial       func(ctx context.Context, peer string) (net.Conn, error)
	DialSide   func(ctx context.Context, peer string) (net.Conn, error)
	Listener   net.Listener
	PeerExited func(ctx context.Context, peer string) bool
}

func (c Config) withDefaults() (Config, error) {
	switch {
	case c.Node == "":
		return c, errors.New("consensus: node ID is required")
	case c.Dir == "":
		return c, errors.New("consensus: data directory is required")
	case c.Voters != 0 && (c.Voters < 0 || c.Voters%2 == 0):
		return c, fmt.Errorf("consensus: the number of voters must be odd, got %d", c.Voters)
	case c.Heartbeat != 0 && c.Heartbeat < 20*time.Millisecond:
		return c, fmt.Errorf("consensus: the heartbeat timeout must be at least 20ms, got %s", c.Heartbeat)
	}
	c.Heartbeat = cmp.Or(c.Heartbeat, 500*time.Millisecond)
	c.DeadAfter = cmp.Or(c.DeadAfter, 4*c.Heartbeat)
	c.StableAfter = cmp.Or(c.StableAfter, 60*c.Heartbeat)
	c.Voters = cmp.Or(c.Voters, 3)
	c.Standbys = max(0, cmp.Or(c.Standbys, DefaultStandbys))
	c.MaxPending = cmp.Or(c.MaxPending, 1<<15) // two for each node of the largest cluster
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c, nil
}

// scaled returns a copy of c with Heartbeat, DeadAfter and StableAfter multiplied by times.
func (c Config) scaled(times float64) Config {
	for _, d := range []*time.Duration{&c.Heartbeat, &c.DeadAfter, &c.StableAfter} {
		*d = time.Duration(float64(*d) * times)
	}
	return c
}

// delayFactor returns the factor by which timeouts must grow for the given round-trip time or scheduling delay. The
// leader's lease must cover a heartbeat and its response, even if one packet has to be retransmitted. A 50% margin is
// added for busy machines.
func (c Config) delayFactor(delay time.Duration) float64 {
	const (
		resent = 200 * time.Millisecond // TCP waits at least this long, plus one round trip, to retransmit
		margin = 1.5
	)
	answered := c.heartbeatInterval() + 2*delay + min(resent, 10*max(0, delay-nearby))
	return max(1, float64(answered)*margin/float64(c.lease()))
}

// heartbeatInterval returns the time between heartbeats to a peer. The interval is shorter than the leader's lease, so
// that a heartbeat can be late without the lease expiring.
func (c Config) heartbeatInterval() time.Duration { return c.Heartbeat / 2 }

// standbyInterval returns the normal time between heartbeats to a standby (non-voter). The leader sends them faster
// when it needs a fresh response.
func (c Config) standbyInterval() time.Duration { return 8 * c.Heartbeat }

// lease returns how long a node remains the leader after losing contact with a majority of the voters.
func (c Config) lease() time.Duration { return c.Heartbeat * 7 / 5 }

// leaderTimeout returns how long a follower waits for its leader. The timeout is longer than the leader's lease, so a
// leader that is still alive steps down before its followers time out.
func (c Config) leaderTimeout() time.Duration { return c.Heartbeat * 3 / 2 }

// standbyLease returns how long a leader keeps sending requests to standbys (non-voters) after losing contact with a
// majority of the voters.
func (c Config) standbyLease() time.Duration { return 8 * c.Heartbeat }

// rpcTimeout returns the timeout for one RPC to a peer.
func (c Config) rpcTimeout() time.Duration { return max(5*c.Heartbeat, time.Second) }
