package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"golang.org/x/sys/unix"
)

const (
	segmentSize   = 8 << 20 // kept small because segments are preallocated and the log is short
	keptSnapshots = 2
)

// store is a Quorum's on-disk state: Dir/lock, Dir/log and Dir/snapshots.
type store struct {
	lock  *os.File
	meta  *metadb.BoltMetaDB
	log   *logStore
	snaps *snapshots
	lost  *atomic.Bool // true while the node may not vote because its log was lost; see MoveLogAside
	dir   string
	fence fence

	loggedKind int // newest operation kind in the log when it was opened
}

// openStore locks, opens and verifies the data directory, creating it if necessary.
func openStore(dir string, log hclog.Logger) (s *store, err error) {
	s = &store{meta: &metadb.BoltMetaDB{}, lost: &atomic.Bool{}, dir: dir}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt maps its file, which may be truncated
	defer func() {
		// The storage libraries panic on some kinds of corruption.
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
	// Check the segments before raft-wal opens them, because it may modify the files.
	if err := checkSegments(logDir); err != nil {
		return s, err
	}
	w, err := wal.Open(logDir, wal.WithMetaStore(s.meta), wal.WithSegmentSize(segmentSize), wal.WithLogger(log))
	switch {
	case isStorage(err):
		return s, fmt.Errorf("%w: log: %w", ErrStorage, err)
	case err != nil:
		return s, fmt.Errorf("%w: log: %w", ErrDamaged, err)
	}
	s.log = newLogStore(w, s.lost)
	if err := s.readLost(); err != nil {
		return s, err
	}
	if err := s.readFence(); err != nil {
		return s, err
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, keptSnapshots, log)
	// An error here only means that the directory is not writable. It does not indicate corruption.
	if err != nil {
		return s, fmt.Errorf("%w: snapshots: %w", ErrStorage, err)
	}
	s.snaps = &snapshots{FileSnapshotStore: files, opened: func(*raft.SnapshotMeta) {}, creating: s.recordOwnSnapshot}
	if err := s.checkHighWater(); err != nil {
		return s, err
	}
	return s, s.verify()
}

// verify reads and checks every log entry. This is cheap because the log is short.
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
			return fmt.Errorf("%w: entry %d has index %d", ErrDamaged, i, e.Index)
		}
		if err := verify(&e); err != nil {
			return err
		}
		kind, err := newestKindIn(&e)
		if err != nil {
			return err
		}
		s.loggedKind = max(s.loggedKind, kind)
	}
	return nil
}

// verify checks an entry's type and, depending on the type, its checksum or its encoded configuration.
func verify(e *raft.Log) (err error) {
	defer func() {
		if p := recover(); p != nil { // raft.DecodeConfiguration panics on invalid data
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

// highWaterKey is the storage key of the high-water mark, which is a committed index that the log is known to contain.
// A log that ends before this index is corrupt. The storage libraries cannot detect such corruption, because they treat
// unreadable data at the end of the log as a torn write and discard the data.
var highWaterKey = []byte("muster.held")

// recordHighWater records that the store contains all entries up to the given committed index.
func (s *store) recordHighWater(index uint64) error {
	held, err := s.highWater()
	if err != nil || index <= held {
		return err
	}
	return s.log.SetUint64(highWaterKey, index)
}

func (s *store) highWater() (uint64, error) { return s.number(highWaterKey) }

// number returns a value from the stable store, or 0 if the key does not exist.
func (s *store) number(key []byte) (uint64, error) {
	value, err := s.log.GetUint64(key)
	if err != nil && err.Error() == "not found" {
		return 0, nil
	}
	return value, err
}

func (s *store) checkHighWater() error {
	held, err := s.highWater()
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
		return fmt.Errorf("%w: the log ends at entry %d, but previously reached entry %d", ErrDamaged, last, held)
	}
	return nil
}

// lockFile takes an exclusive lock on path, or returns ErrInUse. Without this lock, a second process would block
// forever waiting for the first.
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
		// Unlock explicitly, because a child process that is being forked right now also has the file open.
		errs = append(errs, unix.Flock(int(s.lock.Fd()), unix.LOCK_UN), s.lock.Close())
	}
	return errors.Join(errs...)
}

// lastCommand returns the index of the last command entry at or before upTo, or 0 if the log contains none.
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
