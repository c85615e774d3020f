package consensus

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"muster/offers/registry"
)

// termsApart determines how far a recovery advances the Raft term: the term is rounded up to the next multiple of
// termsApart. The step is large because the old voters may have held elections that this node never saw, and agents
// reject terms lower than the highest they have seen.
//
// The term also grows with the recovery epoch. A newer epoch therefore has higher terms than any older epoch, including
// epochs that this node never saw.
const termsApart = 1_000_000

// ErrNoLog means that the data directory contains no Raft log.
var ErrNoLog = errors.New("this node has no Raft log")

// StoredState describes the Raft data stored on a stopped node.
type StoredState struct {
	Term     uint64 // term of the last entry
	Index    uint64 // index of the last entry
	Voters   []string
	Standbys []string
	State    *registry.State // result of applying all entries, including those that may not have been committed
}

// Read loads the Raft data of a stopped node without modifying it. It returns ErrNoLog if there is none, and
// ErrDamaged if a downgrade has left the state incomplete.
func Read(dir string) (*StoredState, error) { return readChecked(dir, (*store).checkSnapshotAuthor) }

// ReadIncomplete is like Read, but accepts a state that lacks the operations that an older release has skipped. The
// result must not be passed to Recover.
func ReadIncomplete(dir string) (*StoredState, error) {
	return readChecked(dir, func(*store) error { return nil })
}

func readChecked(dir string, check func(*store) error) (*StoredState, error) {
	s, err := openStore(dir, newRaftLog(slog.New(slog.DiscardHandler)))
	if err != nil {
		return nil, err
	}
	if err := check(s); err != nil {
		return nil, errors.Join(err, s.close())
	}
	kept, err := s.read()
	return kept, errors.Join(err, s.close())
}

func (s *store) read() (*StoredState, error) {
	f := newReplica(func(uint64) {})
	s.snaps.opened = func(m *raft.SnapshotMeta) { f.StoreConfiguration(m.ConfigurationIndex, m.Configuration) }
	kept := &StoredState{}
	snaps, err := s.snaps.List()
	if err != nil {
		return nil, err
	}
	for _, meta := range snaps { // use the newest readable snapshot
		_, r, err := s.snaps.Open(meta.ID)
		if err != nil {
			continue
		}
		err = errors.Join(f.Restore(r), r.Close())
		if err == nil {
			kept.Term, kept.Index = meta.Term, meta.Index
			break
		}
	}
	first, err := s.log.FirstIndex()
	last, err2 := s.log.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		return nil, err
	}
	for i := max(first, kept.Index+1); i <= last && i > 0; i++ {
		var l raft.Log
		if err := s.log.GetLog(i, &l); err != nil {
			return nil, fmt.Errorf("%w: entry %d: %w", ErrDamaged, i, err)
		}
		if err := f.replay(&l); err != nil {
			return nil, err
		}
		kept.Term, kept.Index = l.Term, l.Index
	}
	if kept.Index == 0 {
		return nil, ErrNoLog
	}
	for _, m := range f.config.Servers {
		if m.Suffrage == raft.Voter {
			kept.Voters = append(kept.Voters, string(m.ID))
		} else {
			kept.Standbys = append(kept.Standbys, string(m.ID))
		}
	}
	kept.State = f.state
	return kept, nil
}

// replay applies an entry as a running replica would.
func (f *replica) replay(l *raft.Log) error {
	switch l.Type {
	case raft.LogConfiguration:
		f.StoreConfiguration(l.Index, raft.DecodeConfiguration(l.Data))
	case raft.LogCommand:
		f.Apply(l) // ignore rejected operations: every replica rejected them too
		return f.broken
	}
	return nil
}

// Recover makes a stopped node the only voter of a new quorum that starts with the given state. The caller obtains the
// state from a backup, or obtains it from Read and records the recovery in it. Recover replaces the contents of the
// data directory, but deletes nothing until the new snapshot is on disk.
func Recover(cfg Config, state *registry.State) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	log := newRaftLog(cfg.Log)
	s, err := openStore(cfg.Dir, log)
	if err != nil {
		return err
	}
	q := &Quorum{cfg: cfg, raftLog: log}
	return errors.Join(s.recover(q.raftConfig(), state), s.close())
}

func (s *store) recover(cfg *raft.Config, state *registry.State) error {
	has, err := raft.HasExistingState(s.log, s.log, s.snaps)
	if err != nil {
		return err
	}
	// Bootstrap an empty store, because a backup can be restored on a node that was never a member.
	if !has {
		if err := s.bootstrap(cfg, nil); err != nil {
			return err
		}
	}
	term, err := s.log.GetUint64([]byte(currentTermKey))
	if err != nil && err.Error() != "not found" {
		return err
	}
	self := raft.Configuration{Servers: []raft.Server{{ID: cfg.LocalID, Address: raft.ServerAddress(cfg.LocalID)}}}
	_, trans := raft.NewInmemTransport(raft.ServerAddress(cfg.LocalID)) // required by the API, but never used
	defer trans.Close()
	if err := raft.RecoverCluster(cfg, recovered{newReplica(func(uint64) {}), state}, s.log, s.log, s.snaps, trans, self); err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	// Allow this node to vote, because the operator has declared its log authoritative.
	if err := s.clearLost(); err != nil {
		return err
	}
	return s.log.SetUint64([]byte(currentTermKey), max(term/termsApart+1, state.Recovery().GetEpoch())*termsApart)
}

// recovered is a state machine for raft.RecoverCluster. Its snapshot contains the state that was passed to Recover, not
// the result of replaying the existing log.
type recovered struct {
	*replica
	state *registry.State
}

func (r recovered) Snapshot() (raft.FSMSnapshot, error) { return snapshot{r.state}, nil }
