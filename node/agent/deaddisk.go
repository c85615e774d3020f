package agent

import (
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"muster/node/agent/checkpoint"
	"muster/node/agent/workload"
)

// updateDiskHealth records whether the journal can be written. While writes fail, no task can start, so the agent's
// resources are withheld from offers. Otherwise the agent would soon have the most free resources, and frameworks would
// keep sending it tasks that fail.
func (a *Agent) updateDiskHealth() {
	before, now := a.journalErr, a.journal.Err()
	a.journalErr = now
	blocked := a.journal.Blocked()
	a.journalBlocked.update(a, blocked && !isNoSpace(now), blockedJournalTimeout, a.sendWithoutCheckpoints)
	a.journalFull.update(a, blocked && isNoSpace(now), fullJournalTimeout, a.sendWithoutCheckpoints)
	failing, hung := checkpoint.IsDiskFailure(now), errors.Is(now, checkpoint.ErrDiskHung)
	a.diskDead.update(a, failing && (!hung || a.diskDead.active.Load()), deadDiskTimeout, a.reportCapacityChange)
	a.diskStalled.update(a, failing, stalledDiskTimeout, a.reportCapacityChange)
	if (before == nil) != (now == nil) || checkpoint.IsDiskFailure(before) != failing {
		a.reportCapacityChange()
	}
}

const (
	// blockedJournalTimeout is how long status updates wait for a journal that is blocked.
	blockedJournalTimeout = 2500 * time.Millisecond
	// fullJournalTimeout applies instead if the journal has used up its reserved space, which a cleanup usually cures.
	fullJournalTimeout = 5 * time.Minute
	// deadDiskTimeout is how long writes may fail before the leader is asked to move services away.
	deadDiskTimeout = 10 * time.Second
	// stalledDiskTimeout applies instead if writes hang, as they do on a healthy SD card during an image pull.
	stalledDiskTimeout = 2 * time.Minute
)

// debounced is a condition that becomes active after it has held for some time without interruption.
type debounced struct {
	active atomic.Bool
	timer  *time.Timer // nil unless the condition holds
}

func (d *debounced) update(a *Agent, holds bool, delay time.Duration, onActive func()) {
	switch {
	case !holds && d.timer != nil:
		d.timer.Stop()
		d.timer = nil
		d.active.Store(false)
	case holds && d.timer == nil:
		var timer *time.Timer
		timer = a.loop.After(delay, func() {
			if d.timer == timer {
				d.active.Store(true)
				onActive()
			}
		})
		d.timer = timer
	}
}

// diskUnusable reports whether tasks cannot start because the disk is full, fails writes or hangs.
func (a *Agent) diskUnusable() bool { return a.diskFull || a.journalErr != nil }

// diskFailed is safe for concurrent use.
func (a *Agent) diskFailed() bool { return a.diskDead.active.Load() || a.diskStalled.active.Load() }

// DiskFailure returns why the disk has failed, or "" if it works or is only full.
func (a *Agent) DiskFailure() string {
	if !a.diskFailed() {
		return ""
	}
	if err := a.journal.Err(); checkpoint.IsDiskFailure(err) {
		return errnoText(err)
	}
	return ""
}

// LowDiskSpace returns the used percentage of the disk if its free space is below the reserve, and otherwise 0.
func (a *Agent) LowDiskSpace() int { return a.watcher.LowDiskSpace() }

// DiskCulprit describes the task that causes LowDiskSpace, or returns "" if there is none.
func (a *Agent) DiskCulprit() string { return a.watcher.DiskCulprit() }

// skipsCheckpoints reports whether status updates are sent before they are on disk.
func (a *Agent) skipsCheckpoints() bool {
	return a.journalBlocked.active.Load() || a.journalFull.active.Load()
}

// sendWithoutCheckpoints sends the status updates that cannot be checkpointed. Otherwise a task that fails on a dead
// disk would appear to run forever and would never be replaced. A restarted agent has no record of these updates, so it
// reports the termination of such tasks a second time.
func (a *Agent) sendWithoutCheckpoints() {
	a.log.Warn("disk is not writable; sending task status updates without checkpointing them", "directory", a.cfg.Dir, "err", a.journalErr)
	for _, t := range a.work.SortedTasks() {
		a.published.PutTask(t.Key, a.work.View(t))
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
