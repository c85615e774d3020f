package agent

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/agent/workload"
)

// updateDiskHealth records whether the journal can be written. While writes fail, no task can start, so the agent's
// resources are withheld from offers. Otherwise the agent would soon have the most free resources, and frameworks would
// keep sending it tasks that fail.
func (a *Agent) updateDiskHealth() {
	before, now := a.journalErr, a.journal.Err()
	a.journalErr = now
	if (before == nil) != (now == nil) {
		a.reportCapacityChange()
	}
	switch {
	case now == nil || isNoSpace(now):
		a.diskDead = false
	case before == nil || isNoSpace(before):
		a.loop.After(deadDiskTimeout, a.markDiskDead)
	}
}

// diskUnusable reports whether tasks cannot start because the disk is full, fails writes or hangs.
func (a *Agent) diskUnusable() bool { return a.diskFull || a.journalErr != nil }

// deadDiskTimeout is how long writes may fail or hang before the disk is considered dead.
const deadDiskTimeout = 10 * time.Second

// markDiskDead makes the agent send status updates even though they cannot be checkpointed. Otherwise a task that fails
// on a dead disk would appear to run forever and would never be replaced. A restarted agent has no record of these
// updates, so it reports the termination of such tasks a second time.
//
// A full disk is not treated as dead, because it can recover and the journal reserves space for terminal updates.
func (a *Agent) markDiskDead() {
	if err := a.journal.Err(); err == nil || isNoSpace(err) || a.diskDead {
		return
	}
	a.diskDead = true
	a.log.Warn("disk is not writable; sending task status updates without checkpointing them", "directory", a.cfg.Dir, "err", a.journalErr)
	for _, t := range a.work.SortedTasks() {
		if t.Delivery.Acknowledged {
			a.advanceWithoutCheckpoint(t)
		} else {
			a.deliver(t)
		}
	}
}

// advanceWithoutCheckpoint moves on to a task's next status update, although the acknowledgement of the previous update
// is not on disk. It does nothing for a terminal update, because the task's container must be kept until the
// termination has been checkpointed.
func (a *Agent) advanceWithoutCheckpoint(t *workload.Task) {
	if !t.Updates[t.Acked].Status.GetState().Terminal() {
		a.acknowledged(t)
	}
}

func isNoSpace(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

// errnoText returns only the errno text of err, without the operation and path. Other errors are returned in full.
func errnoText(err error) string {
	if errno := syscall.Errno(0); errors.As(err, &errno) {
		return errno.Error()
	}
	return err.Error()
}
