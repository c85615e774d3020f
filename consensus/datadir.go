package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"golang.org/x/sys/unix"
)

const (
	segmentSize   = 8 << 20 // a segment is allocated whole; the log is small
	keptSnapshots = 2
)

// store is what a Quorum keeps on disk: Dir/lock, Dir/log, Dir/snapshots.
type store struct {
	lock  *os.File
	meta  *metadb.BoltMetaDB
	log   *ledger
	snaps *snapshots
	lost  *atomic.Bool // the log was: see PutAside
	dir   string
}

// openStore opens the folder, and makes it if it is not there.
func openStore(dir string, log hclog.Logger) (s *store, err error) {
	s = &store{meta: &metadb.BoltMetaDB{}, lost: &atomic.Bool{}, dir: dir}
	defer func() {
		// The libraries panic on some kinds of damage.
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: %v", ErrDamaged, p)
		}
		if isStorage(err) && !errors.Is(err, ErrStorage) {
			err = fmt.Errorf("%w: %w", ErrStorage, err)
		}
		if err != nil {
			err = fmt.Errorf("open %s: %w", dir, errors.Join(err, s.close()))
			s = nil
		}
	}()
	logDir := filepath.Join(dir, "log")
	if err := os.MkdirAll(logDir, 0o700); err != nil {
		return s, err
	}
	if s.lock, err = lockFile(filepath.Join(dir, "lock")); err != nil {
		return s, err
	}
	if err := checkSegments(logDir); err != nil { // before raft-wal changes anything
		return s, err
	}
	w, err := wal.Open(logDir, wal.WithMetaStore(s.meta), wal.WithSegmentSize(segmentSize), wal.WithLogger(log))
	switch {
	case isStorage(err):
		return s, fmt.Errorf("%w: log: %w", ErrStorage, err)
	case err != nil:
		return s, fmt.Errorf("%w: log: %w", ErrDamaged, err)
	}
	s.log = newLedger(w, s.lost)
	if err := s.readLost(); err != nil {
		return s, err
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, log)
	if err != nil { // it has only tried to write
		return s, fmt.Errorf("%w: snapshots: %w", ErrStorage, err)
	}
	s.snaps = &snapshots{FileSnapshotStore: files, opened: func(*raft.SnapshotMeta) {}}
	if err := s.checkHeld(); err != nil {
		return s, err
	}
	return s, s.verify()
}

// verify reads the whole log, which is short.
func (s *store) verify() error {
	first, err := s.log.FirstIndex()
	last, err2 := s.log.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	for i := first; i <= last && i > 0; i++ {
		var e raft.Log
		if err := s.log.GetLog(i, &e); err != nil {
			return fmt.Errorf("%w: entry %d: %w", ErrDamaged, i, err)
		}
		if e.Index != i {
			return fmt.Errorf("%w: entry %d says that it is entry %d", ErrDamaged, i, e.Index)
		}
		if err := verify(&e); err != nil {
			return err
		}
	}
	return nil
}

// verify checks what can be checked of an entry.
func verify(e *raft.Log) (err error) {
	defer func() {
		if p := recover(); p != nil { // raft's way to say that it cannot be decoded
			err = fmt.Errorf("%w: entry %d: %v", ErrDamaged, e.Index, p)
		}
	}()
	switch e.Type {
	case raft.LogCommand:
		_, err = openGroup(e.Data)
	case raft.LogConfiguration:
		raft.DecodeConfiguration(e.Data)
	case raft.LogNoop, raft.LogBarrier:
	default:
		err = fmt.Errorf("%w: unknown type %d", errMalformed, e.Type)
	}
	if err != nil {
		err = fmt.Errorf("%w: entry %d: %w", ErrDamaged, e.Index, err)
	}
	return err
}

// heldKey is where the store notes an index that it has held, committed. A log
// that ends before it was damaged: the libraries take what they cannot read at a
// log's end for a write that was cut short.
var heldKey = []byte("muster.held")

// noteHeld notes that all up to a committed entry is held.
func (s *store) noteHeld(index uint64) error {
	held, err := s.held()
	if err != nil || index <= held {
		return err
	}
	return s.log.SetUint64(heldKey, index)
}

func (s *store) held() (uint64, error) {
	held, err := s.log.GetUint64(heldKey)
	if err != nil && err.Error() == "not found" {
		return 0, nil
	}
	return held, err
}

func (s *store) checkHeld() error {
	held, err := s.held()
	if err != nil || held == 0 {
		return err
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return err
	}
	snaps, err := s.snaps.List()
	if err != nil {
		return err
	}
	if len(snaps) > 0 {
		last = max(last, snaps[0].Index)
	}
	if last < held {
		return fmt.Errorf("%w: the log ends at entry %d, but has reached %d", ErrDamaged, last, held)
	}
	return nil
}

// lockFile takes the lock that keeps a second process out: without it that one
// would wait for the first for ever.
func lockFile(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = ErrInUse
		}
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (s *store) close() error {
	var errs []error
	if s.log != nil {
		errs = append(errs, s.log.Close())
	}
	errs = append(errs, s.meta.Close())
	if s.lock != nil {
		// Closing alone is not enough: a child that is being forked just now has the file too.
		errs = append(errs, unix.Flock(int(s.lock.Fd()), unix.LOCK_UN), s.lock.Close())
	}
	return errors.Join(errs...)
}

// lastCommand returns the index of the last operations in the log up to an entry, 0 if none are behind the snapshot.
func (s *store) lastCommand(upTo uint64) (uint64, error) {
	first, err := s.log.FirstIndex()
	for i := upTo; err == nil && i >= first && i > 0; i-- {
		var entry raft.Log
		if err = s.log.GetLog(i, &entry); err == nil && entry.Type == raft.LogCommand {
			return i, nil
		}
	}
	return 0, err
}
