package consensus

import (
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"muster/consensus/elect"
	"muster/isolate/lib/backoff"
	"muster/offers/registry"
)

// replica is the Raft state machine. It holds the replicated state and the committed membership. The log index of the
// membership is used to reject changes that are based on an older membership. Only Raft's goroutine writes to a
// replica; any goroutine may read.
type replica struct {
	configured func(index uint64) // called when a membership change is committed
	failed     chan error         // receives the error that stopped the replica; capacity 1
	large      chan struct{}      // signaled when the log is due for compactLoop; capacity 1

	mu       sync.Mutex
	state    *registry.State
	index    uint64          // index of the last entry applied to state
	term     uint64          // term of that entry; 0 if it came from a snapshot
	snapshot uint64          // index of the most recently opened snapshot
	former   *registry.State // state before Raft restarted, or nil; served until the log reaches formerAt
	formerAt uint64
	config   raft.Configuration
	configs  uint64 // log index of config
	broken   error
	applied  int // bytes applied since a snapshot was last requested
}

func newReplica(configured func(uint64)) *replica {
	return &replica{configured: configured, failed: make(chan error, 1), large: make(chan struct{}, 1), state: registry.NewState()}
}

var _ raft.ConfigurationStore = (*replica)(nil)

// Apply applies one log entry and returns one error (or nil) per operation. After an entry that cannot be decoded, it
// rejects all further entries, because the state would diverge from the other replicas.
func (f *replica) Apply(l *raft.Log) any {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.broken != nil {
		return f.broken
	}
	ops, err := decodeGroup(l.Data)
	if err != nil {
		f.broken = fmt.Errorf("%w: entry %d: %w", ErrDamaged, l.Index, err)
		f.fail(f.broken)
		return f.broken
	}
	f.applied += len(l.Data)
	if f.applied > largeLog && int64(f.applied) > f.storedBytes() {
		f.applied = 0
		backoff.Wake(f.large)
	}
	errs := make([]error, len(ops))
	for i, op := range ops {
		errs[i] = f.state.Apply(op)
	}
	f.term = l.Term
	f.setIndex(l.Index)
	return errs
}

// storedBytes returns the size of the state's entries. The caller must hold f.mu.
func (f *replica) storedBytes() (sum int64) {
	for _, n := range f.state.StoreBytes() {
		sum += n
	}
	return sum
}

// setIndex records that state includes all entries up to index.
func (f *replica) setIndex(index uint64) {
	if f.index = index; index >= f.formerAt {
		f.former = nil
	}
}

// hasApplied reports whether state includes all operations up to index.
func (f *replica) hasApplied(index uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.index >= index
}

// visibleState returns the state to serve to readers. The caller must hold f.mu.
func (f *replica) visibleState() *registry.State {
	if f.former != nil {
		return f.former
	}
	return f.state
}

// fail reports an error that makes this node's data unusable. It drops err if an error is already pending.
func (f *replica) fail(err error) {
	select {
	case f.failed <- err:
	default:
	}
}

// reset clears the state before Raft is started on the data directory. Raft replays the log only after it has learned
// the commit index from the leader. Until then, readers keep seeing the previous state. With an empty state, they would
// treat the cluster's members as unknown peers.
func (f *replica) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.former == nil && f.index > 0 {
		f.former, f.formerAt = f.state, f.index
	}
	f.state, f.index, f.broken = registry.NewState(), 0, nil
}

// members returns the IDs of all servers in the committed membership.
func (f *replica) members() (ids []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.config.Servers {
		ids = append(ids, string(s.ID))
	}
	return ids
}

// member reports whether a node is a voter or standby in the committed membership.
func (f *replica) member(node string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.config.Servers, func(s raft.Server) bool { return string(s.ID) == node })
}

// standby reports whether a node is a standby in the committed membership.
func (f *replica) standby(node string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.config.Servers {
		if string(s.ID) == node {
			return s.Suffrage != raft.Voter
		}
	}
	return false
}

// StoreConfiguration records the committed membership.
func (f *replica) StoreConfiguration(index uint64, c raft.Configuration) {
	f.mu.Lock()
	if index > f.configs {
		f.configs, f.config = index, c
	}
	f.mu.Unlock()
	f.configured(index)
}

func (f *replica) clone() *registry.State {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.visibleState().Clone()
}

// removed returns those of the given member IDs that belong to nodes removed from the cluster.
func (f *replica) removed(members []elect.Member) map[string]bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[string]bool{}
	for _, m := range members {
		if f.visibleState().MemberRemoved(m.ID) {
			out[m.ID] = true
		}
	}
	return out
}

func (f *replica) configIndex() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.configs
}
