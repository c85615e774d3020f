package checkpoint

import (
	"errors"
	"os"
	"time"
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

// probe tests whether the disk accepts writes again. An agent with a failed disk gets no new tasks and so has nothing
// to write. Without the probe, it would never notice that the disk has recovered.
func (j *Journal) probe() {
	path := j.path + ".probe"
	f, err := putFile(path, []byte(magic))
	if err == nil {
		err = errors.Join(f.Close(), os.Remove(path))
	}
	if err == nil {
		err = j.file.Reserve(max(j.size, j.reserved))
	}
	if err == nil && j.reserveSpace(0) {
		j.recordRecovery()
	}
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
