package consensus

import (
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"muster/consensus/elect"
	"muster/offers/registry"
)

// replica is the state machine under raft: the registry, and the committed
// membership with the index that guards changes to it. Raft's goroutine writes,
// anyone reads.
type replica struct {
	configured func(index uint64) // a membership was committed
	failed     chan error         // 1: why it can apply no more
	large      chan struct{}      // 1: the entries since the last snapshot are

	mu       sync.Mutex
	state    *registry.State
	index    uint64          // of the last entry in state
	snapshot uint64          // the same of the snapshot that was opened last
	former   *registry.State // what readers see until raft, started again, has come to formerAt: nil: state
	formerAt uint64
	config   raft.Configuration
	configs  uint64 // index of config
	broken   error
	applied  int // bytes of entries, since a snapshot was asked for
}

func newReplica(configured func(uint64)) *replica {
	return &replica{configured: configured, failed: make(chan error, 1), large: make(chan struct{}, 1), state: registry.NewState()}
}

var _ raft.ConfigurationStore = (*replica)(nil)

// Apply applies one entry, and returns one error (or nil) per operation. After
// an entry that it cannot read it applies nothing more: it would not be equal to
// the other replicas.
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
	if f.applied += len(l.Data); f.applied > largeLog {
		f.applied = 0
		select {
		case f.large <- struct{}{}:
		default:
		}
	}
	errs := make([]error, len(ops))
	for i, op := range ops {
		errs[i] = f.state.Apply(op)
	}
	f.reached(l.Index)
	return errs
}

// reached notes how far state is.
func (f *replica) reached(index uint64) {
	if f.index = index; index >= f.formerAt {
		f.former = nil
	}
}

// holds tells whether state has all up to the operations of an index.
func (f *replica) holds(index uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.index >= index
}

// shown is what readers see.
func (f *replica) shown() *registry.State {
	if f.former != nil {
		return f.former
	}
	return f.state
}

// fail tells, once, why what this node holds is of no use.
func (f *replica) fail(err error) {
	select {
	case f.failed <- err:
	default:
	}
}

// reset begins anew, before raft is started on what the folder holds. It applies that once the leader has said what is
// committed; until then readers see what there was, or they would take members for strangers.
func (f *replica) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.former == nil && f.index > 0 {
		f.former, f.formerAt = f.state, f.index
	}
	f.state, f.index, f.broken = registry.NewState(), 0, nil
}

// members are those of the committed membership.
func (f *replica) members() (ids []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.config.Servers {
		ids = append(ids, string(s.ID))
	}
	return ids
}

// member tells whether a node votes or stands by, by the committed membership.
func (f *replica) member(node string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.config.Servers, func(s raft.Server) bool { return string(s.ID) == node })
}

// standby tells whether a node is a standby by the committed membership.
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

// StoreConfiguration notes the committed membership.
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
	return f.shown().Clone()
}

// removed returns those of the members that were shut out of the cluster.
func (f *replica) removed(members []elect.Member) map[string]bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[string]bool{}
	for _, m := range members {
		if f.shown().MemberRemoved(m.ID) {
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
