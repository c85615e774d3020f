package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"golang.org/x/sys/unix"

	"muster/isolate/lib/backoff"
)

// ErrStorage means that the data directory's file system rejects writes or is full. The stored data is intact.
var ErrStorage = errors.New("cannot be written to")

// logStore implements Raft's log store and stable store on top of raft-wal. After a failed write it rejects all further
// writes, because the state of the disk is unknown. Raft is then shut down and restarted from the data on disk.
type logStore struct {
	*wal.WAL
	broken chan error    // receives the first write error; capacity 1
	lost   *atomic.Bool  // while true, attempts to store a vote fail
	late   atomic.Int32  // number of in-flight writes that have exceeded diskHangTimeout
	stuck  chan struct{} // signaled when the number of hanging writes changes; capacity 1

	hangTimeout func() time.Duration // returns how long a write may take before the disk counts as hung
	applied     func() uint64        // returns the index of the last entry in the replica

	mu       sync.Mutex
	writeErr error
}

func newLogStore(w *wal.WAL, lost *atomic.Bool) *logStore {
	return &logStore{
		WAL: w, broken: make(chan error, 1), lost: lost, stuck: make(chan struct{}, 1),
		hangTimeout: func() time.Duration { return diskHangTimeout },
		applied:     func() uint64 { return 0 },
	}
}

// write performs one write, unless an earlier write has failed.
func (l *logStore) write(what string, do func() error) error {
	l.mu.Lock()
	why := l.writeErr
	l.mu.Unlock()
	if why != nil {
		return why
	}
	err := l.watchForHang(do)
	if err == nil || errors.Is(err, wal.ErrClosed) {
		return err
	}
	return l.fail(fmt.Errorf("%w: %s: %w", ErrStorage, what, err))
}

// fail rejects all further writes, and returns err.
func (l *logStore) fail(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writeErr == nil {
		l.writeErr = err
		l.broken <- err
	}
	return err
}

// ErrDiskHung means that writes to the data directory neither succeed nor fail, as on a dead mount.
var ErrDiskHung = errors.New("the disk is unresponsive")

// diskHangTimeout is how long a write may take before the disk is considered hung. A leader with a hung disk cannot
// commit anything, but Raft would keep it as the leader forever, because heartbeats do not touch the disk. The leader
// therefore stops sending heartbeats after this timeout, and the other voters elect a new one.
const diskHangTimeout = 10 * time.Second

// diskHangTimeout returns how long a write may take: the constant of the same name, plus a margin for scheduling delay.
// The margin is needed on an overloaded machine, where each system call of a write has to wait for the CPU.
func (q *Quorum) diskHangTimeout() time.Duration { return diskHangTimeout + 10*q.delays.longest() }

// watchForHang calls the function do. If the call takes longer than diskHangTimeout, l.late counts it as a hanging
// write until it returns.
func (l *logStore) watchForHang(do func() error) error {
	alarm := time.AfterFunc(l.hangTimeout(), func() { l.addLate(1) })
	defer func() {
		if !alarm.Stop() {
			l.addLate(-1)
		}
	}()
	return do()
}

func (l *logStore) addLate(more int32) {
	l.late.Add(more)
	backoff.Wake(l.stuck)
}

// hangs reports whether any in-flight write has exceeded diskHangTimeout.
func (l *logStore) hangs() bool { return l.late.Load() > 0 }

func (l *logStore) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l *logStore) StoreLogs(es []*raft.Log) error {
	return l.write("store entries", func() error { return l.WAL.StoreLogs(es) })
}

// DeleteRange compacts the log, or drops its end because that conflicts with the leader's log.
//
// Applied entries conflict only if this node has committed them by itself, after it was restored from an image that
// predates the other voters. Raft would not apply their replacements, so the replica would differ from all others.
func (l *logStore) DeleteRange(first, last uint64) error {
	oldest, err := l.FirstIndex()
	if err != nil {
		return err
	}
	if oldest > 0 && first > oldest && first <= l.applied() {
		return l.fail(fmt.Errorf("%w: the applied entry %d conflicts with the leader's log; was this machine restored "+
			"from an image?", ErrDamaged, first))
	}
	return l.write("drop entries", func() error { return l.WAL.DeleteRange(first, last) })
}

func (l *logStore) Set(key, value []byte) error {
	return l.write("store "+string(key), func() error { return l.WAL.Set(key, value) })
}

// SetUint64 stores a value. If storing the current term fails, SetUint64 still returns nil, because Raft would panic on
// the error. Hiding the error is safe because all later writes fail too. The node can therefore neither vote in that
// term nor acknowledge an entry before Raft is shut down.
func (l *logStore) SetUint64(key []byte, value uint64) error {
	if l.lost.Load() && string(key) == lastVoteTermKey {
		return errLost
	}
	err := l.write("store "+string(key), func() error { return l.WAL.SetUint64(key, value) })
	if (errors.Is(err, ErrStorage) || errors.Is(err, ErrDamaged)) && string(key) == currentTermKey {
		return nil
	}
	return err
}

// Keys that Raft uses in the stable store. Raft stores a vote's term before the rest of the vote. If that write fails,
// Raft casts no vote, not even for this node.
const (
	currentTermKey  = "CurrentTerm"
	lastVoteTermKey = "LastVoteTerm"
)

// isStorage reports whether err is caused by the file system or by resource exhaustion, as opposed to corrupt data.
func isStorage(err error) bool {
	for _, e := range []error{unix.ENOSPC, unix.EDQUOT, unix.EROFS, unix.EIO, unix.EFBIG, unix.EMFILE, unix.ENFILE, unix.ENOMEM} {
		if errors.Is(err, e) {
			return true
		}
	}
	return errors.Is(err, ErrStorage)
}

const (
	// minFreeSpace is the free space required before Raft is restarted after a storage error: one segment, plus some
	// space for votes and snapshots.
	minFreeSpace = segmentSize + 1<<20
	// spaceCheckInterval is how often the free space is checked.
	spaceCheckInterval = 2 * time.Second
)

// waitUntilWritable blocks until dir is writable again. If ctx is done first, it returns the context's cause.
func waitUntilWritable(ctx context.Context, dir string) error {
	for probeFreeSpace(dir) != nil {
		backoff.Sleep(ctx, spaceCheckInterval)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}

// probeFreeSpace allocates a temporary file of minFreeSpace bytes in dir and then deletes it. It creates dir, because
// the disk may have been full when the node first tried that.
func probeFreeSpace(dir string) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(dir, "room")
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(path)) }()
	err = unix.Fallocate(int(f.Fd()), 0, 0, minFreeSpace)
	if errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) {
		_, err = io.CopyN(f, zeros{}, minFreeSpace)
	}
	return errors.Join(err, f.Sync())
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
