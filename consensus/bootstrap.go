package consensus

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"muster/offers/registry"
)

// Bootstrap creates a single-node cluster with ops as its first operations. Call Bootstrap once, before Run, and only
// on the node that creates the cluster. A second call returns ErrBootstrapped.
func (q *Quorum) Bootstrap(ops ...*registry.Op) error {
	if q.started.Load() {
		return errors.New("bootstrap: the quorum is already running")
	}
	trial := registry.NewState()
	for _, op := range ops {
		if err := trial.Apply(op); err != nil {
			return fmt.Errorf("bootstrap: %w", err)
		}
	}
	first, err := encodeOps(ops)
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	s, err := openStore(q.cfg.Dir, q.raftLog)
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	if err := errors.Join(s.bootstrap(q.raftConfig(), first), s.close()); err != nil {
		return fmt.Errorf("bootstrap %s: %w", q.cfg.Dir, err)
	}
	return nil
}

// bootstrap writes the first two log entries: a configuration with this node as the only voter, and the first
// operations. If the process crashes between the two writes, the next call completes the bootstrap.
func (s *store) bootstrap(cfg *raft.Config, first []byte) error {
	server := raft.Server{ID: cfg.LocalID, Address: raft.ServerAddress(cfg.LocalID)}
	err := raft.BootstrapCluster(cfg, s.log, s.log, s.snaps, nil, raft.Configuration{Servers: []raft.Server{server}})
	if errors.Is(err, raft.ErrCantBootstrap) && len(first) > 0 && s.halfBootstrapped() {
		err = nil
	}
	switch {
	case errors.Is(err, raft.ErrCantBootstrap):
		return ErrBootstrapped
	case err != nil:
		return err
	case len(first) == 0:
		return nil
	}
	if err := s.log.StoreLog(&raft.Log{Index: 2, Term: 1, Type: raft.LogCommand, Data: first}); err != nil {
		return err
	}
	return s.recordHighWater(2)
}

func (s *store) halfBootstrapped() bool {
	last, err := s.log.LastIndex()
	if err != nil || last != 1 {
		return false
	}
	var entry raft.Log
	if s.log.GetLog(1, &entry) != nil {
		return false
	}
	return entry.Term == 1 && entry.Type == raft.LogConfiguration
}
