package consensus

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"muster/offers/registry"
)

// snapshotVersion is the first byte of a snapshot. It is followed by the encoded State.
const snapshotVersion = 1

// Snapshot copies the state, so that Persist can encode it while further entries are applied.
func (f *replica) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return snapshot{f.state.Clone()}, nil
}

// Restore replaces the state with the contents of a snapshot.
func (f *replica) Restore(r io.ReadCloser) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	s, err := readSnapshot(b)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = s
	f.term = 0
	f.setIndex(f.snapshot)
	return nil
}

// opened records the index and membership of the snapshot that is about to be restored.
func (f *replica) opened(m *raft.SnapshotMeta) {
	f.mu.Lock()
	f.snapshot = m.Index
	f.mu.Unlock()
	f.StoreConfiguration(m.ConfigurationIndex, m.Configuration)
}

type snapshot struct{ state *registry.State }

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	err := s.write(sink)
	if err != nil {
		return fmt.Errorf("write snapshot: %w", errors.Join(err, sink.Cancel()))
	}
	return sink.Close()
}

func (s snapshot) write(w io.Writer) error {
	flush := func(b []byte) error {
		_, err := w.Write(b)
		return err
	}
	if err := flush([]byte{snapshotVersion}); err != nil {
		return err
	}
	rest, err := s.state.EncodeInParts(flush)
	if err != nil {
		return err
	}
	return flush(rest)
}

func (s snapshot) Release() {}

// snapshots wraps the snapshot store and reports the membership of each snapshot that is opened. Raft itself does not
// pass this membership to the state machine.
type snapshots struct {
	*raft.FileSnapshotStore
	opened   func(*raft.SnapshotMeta)
	creating func(index uint64) error
}

func (s *snapshots) Create(
	version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	if err := s.creating(index); err != nil {
		return nil, err
	}
	return s.FileSnapshotStore.Create(version, index, term, members, membersIndex, t)
}

func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.FileSnapshotStore.Open(id)
	if err == nil {
		s.opened(meta)
	}
	return meta, r, err
}
