package storage

import (
	"time"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/runner/driver"
)

// A backup stays due until it has succeeded. Between its attempts, and while no node can take it, it has no place in
// the queue. None of this is stored, so a new leader tries each due backup immediately.

const backupPollInterval = 5 * time.Second

// PostponeBackup schedules another attempt at a backup, without reporting a failure.
func (cat *Catalog) PostponeBackup(now time.Time, service string, index int) {
	if r := cat.backups.records[service]; r != nil {
		setKey(&r.retries, index, r.retries[index].AfterAttempt(now))
		cat.backups.pollAt(now.Add(backupPollInterval))
	}
}

// retryNow ends the delays of a service's backups.
func (bs *backupSchedule) retryNow(r *backupRecord) {
	for index, t := range r.retries {
		t.NotBefore = time.Time{}
		r.retries[index] = t
	}
	if len(r.retries) > 0 {
		bs.wakeWorker()
	}
}

// offlineCheck returns a function that reports whether an instance's node is offline.
func (bs *backupSchedule) offlineCheck() func(*Copy) bool {
	bs.agents.ResetLiveness()
	bs.agents.Refresh()
	return func(live *Copy) bool {
		return !bs.agents.Responds(live.Agent) || bs.agents.ByID[live.Agent].State == agents.Unreachable
	}
}

func (bs *backupSchedule) pollAt(at time.Time) {
	if bs.poll == nil || at.Before(bs.nextPoll) {
		bs.timers.Stop(bs.poll)
		bs.poll, bs.nextPoll = bs.timers.Schedule(at, bs.pollRetries), at
	}
}

// pollRetries queues the backups whose delay has passed, or whose node has returned.
func (bs *backupSchedule) pollRetries() {
	var next time.Time
	now, isOffline, ready := bs.now, bs.offlineCheck(), false
	for id, r := range bs.records {
		for index, t := range r.retries {
			b := bs.statusAt(id, index)
			if !b.unmet() {
				delete(r.retries, index)
			}
			if !b.unmet() || !t.Waits() {
				continue
			}
			t = t.At(now, isOffline(bs.volumes[id].liveAt(index)))
			r.retries[index] = t
			if t.Offline && !bs.queue.IsRunning(id, index) && bs.statusAt(id, index).Runnable() { // from its standby copy
				ready = true
			}
			switch {
			case !t.Waits():
				ready = true
			case b.Due || t.Offline:
				next = driver.Earliest(next, now.Add(backupPollInterval))
			default:
				next = driver.Earliest(next, t.NotBefore.Add(backupPollInterval))
			}
		}
	}
	if bs.poll = nil; !next.IsZero() {
		bs.pollAt(next)
	}
	if ready {
		bs.wakeWorker()
	}
}
