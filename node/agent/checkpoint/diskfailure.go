package checkpoint

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// ErrDiskHung means that a write has neither succeeded nor failed in time, as happens on a dead mount.
var ErrDiskHung = errors.New("the write is not completing")

// writeTimeout is how long a write may take before Err returns ErrDiskHung.
const writeTimeout = 10 * time.Second

func (j *Journal) recordFailure(err error) {
	if j.failing == nil {
		j.log.Error("failed to write journal; no tasks will start until it is writable", "path", j.path, "err", err)
	}
	j.failing = err
	// Record the error on every failure, because the cause can change from a full disk to a dead disk.
	j.setHealth(0, err)
}

func (j *Journal) recordRecovery() {
	j.log.Info("journal is writable again", "path", j.path)
	j.failing = nil
	j.setHealth(0, nil)
}

// An empty write detects a read-only or frozen file system, and does not wear the disk. Only a synced write detects a
// device that fails or hangs.
const (
	probeInterval       = 10 * time.Second
	syncedProbeInterval = 55 * time.Second
)

// probeFailure tests whether the disk still accepts writes. An idle agent would otherwise not notice a failure.
func (j *Journal) probeFailure() {
	err := j.detectHang(func() error { return j.writeProbe(time.Since(j.synced) >= syncedProbeInterval) })
	if IsDiskFailure(err) {
		j.recordFailure(err)
	}
}

// probeRecovery tests whether the disk accepts writes again. An agent with a failed disk gets no new tasks and so has
// nothing to write.
func (j *Journal) probeRecovery() {
	err := j.detectHang(func() error {
		if err := j.preallocate(max(j.size, j.reserved)); err != nil {
			return err
		}
		return j.writeProbe(true)
	})
	if err != nil {
		j.recordFailure(err)
	} else if j.reserveSpace(0) {
		j.recordRecovery()
	}
}

func (j *Journal) writeProbe(synced bool) error {
	f, err := os.OpenFile(j.path+".probe", os.O_WRONLY|os.O_CREATE|unix.O_DSYNC, 0o600)
	if err != nil {
		return err
	}
	var data []byte
	if synced {
		data, j.synced = []byte(magic), time.Now()
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// IsDiskFailure reports whether err is caused by the disk, rather than by a lack of space, memory or descriptors.
func IsDiskFailure(err error) bool {
	for _, shortage := range []error{unix.ENOSPC, unix.EDQUOT, unix.ENOMEM, unix.EMFILE, unix.ENFILE} {
		if errors.Is(err, shortage) {
			return false
		}
	}
	return err != nil
}

// detectHang calls write. If the call takes longer than writeTimeout, Err returns ErrDiskHung until it has finished.
func (j *Journal) detectHang(write func() error) error {
	alarm := time.AfterFunc(writeTimeout, func() { j.addLateWrites(1) })
	defer func() {
		if !alarm.Stop() {
			j.addLateWrites(-1)
		}
	}()
	return write()
}

func (j *Journal) addLateWrites(more int) {
	j.mu.Lock()
	why := j.lastErr
	j.mu.Unlock()
	j.setHealth(more, why)
}

func (j *Journal) setHealth(late int, why error) {
	j.mu.Lock()
	j.lateWrites += late
	j.lastErr = why
	j.mu.Unlock()
	if j.cfg.Changed != nil {
		j.cfg.Changed()
	}
}

// Err returns the reason why the journal cannot be written, or nil. It is safe for concurrent use.
func (j *Journal) Err() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.lateWrites > 0 {
		return ErrDiskHung
	}
	return j.lastErr
}

// Blocked reports whether even the records of Append cannot be written. On a full disk, they usually can. It is safe
// for concurrent use.
func (j *Journal) Blocked() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lateWrites > 0 || j.retrying
}

func (j *Journal) setRetrying(retrying bool) {
	j.mu.Lock()
	changed := j.retrying != retrying
	j.retrying = retrying
	j.mu.Unlock()
	if changed && j.cfg.Changed != nil {
		j.cfg.Changed()
	}
}

// openOrReadOnly opens the journal file. On a read-only disk, the journal starts in the failed state, so that the agent
// still reports its tasks and serves its volumes.
func (j *Journal) openOrReadOnly(size int64) (*os.File, error) {
	f, err := openFile(j.path, size)
	if j.readOnly = errors.Is(err, unix.EROFS); !j.readOnly {
		return f, err
	}
	j.recordFailure(err)
	return os.Open(j.path)
}

func (j *Journal) reopenForWriting() error {
	if !j.readOnly {
		return nil
	}
	f, err := openFile(j.path, j.size)
	if err != nil {
		return err
	}
	old := j.file
	j.useFile(f, j.size)
	j.readOnly = false
	return old.Close()
}

func (j *Journal) preallocate(size int64) error {
	if err := j.reopenForWriting(); err != nil {
		return err
	}
	return j.file.Reserve(size)
}
