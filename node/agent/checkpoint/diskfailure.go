package checkpoint

import (
	"errors"
	"os"
	"time"
)

// ErrHangs: the disk answers neither yes nor no, as a dead mount.
var ErrHangs = errors.New("it hangs")

// patience is how long a write may take.
const patience = 10 * time.Second

func (j *Journal) fail(err error) {
	if j.failing == nil {
		j.log.Error("journal cannot be written; tasks are not started until it can", "path", j.path, "err", err)
	}
	j.failing = err
	j.tell(0, err) // each time: a disk that was full may be dead now
}

func (j *Journal) succeed() {
	j.log.Info("journal is written again", "path", j.path)
	j.failing = nil
	j.tell(0, nil)
}

// probe tries whether the disk takes writes again while nothing waits to be written: nobody asks for a task where
// none can start.
func (j *Journal) probe() {
	path := j.path + ".probe"
	f, err := putFile(path, []byte(magic))
	if err == nil {
		err = errors.Join(f.Close(), os.Remove(path))
	}
	if err == nil {
		err = j.file.Reserve(max(j.size, j.reserved))
	}
	if err == nil && j.room() {
		j.succeed()
	}
}

// timed tells while a write takes longer than patience.
func (j *Journal) timed(write func() error) error {
	alarm := time.AfterFunc(patience, func() { j.hang(1) })
	defer func() {
		if !alarm.Stop() {
			j.hang(-1)
		}
	}()
	return write()
}

func (j *Journal) hang(more int) {
	j.mu.Lock()
	why := j.why
	j.mu.Unlock()
	j.tell(more, why)
}

func (j *Journal) tell(late int, why error) {
	j.mu.Lock()
	j.late += late
	j.why = why
	j.mu.Unlock()
	if j.cfg.Changed != nil {
		j.cfg.Changed()
	}
}

// Err says why nothing can be written, nil if it can. Anybody may ask.
func (j *Journal) Err() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.late > 0 {
		return ErrHangs
	}
	return j.why
}
