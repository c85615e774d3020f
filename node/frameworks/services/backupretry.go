package services

import (
	"time"

	"muster/node/frameworks/runner/driver"
)

// A backup stays due until it has succeeded. Between its attempts, and while its node is offline, it has no place in
// the queue. None of this is stored, so a new leader tries each due backup immediately.

// Each attempt may freeze the instance, so the delays grow quickly.
const (
	minBackupDelay     = 20 * time.Second
	maxBackupDelay     = time.Hour
	backupDelayFactor  = 3
	reconnectDelay     = time.Minute // the least time between attempts that a flapping node causes
	backupPollInterval = 5 * time.Second
)

// backupRetry is the state of a backup that has failed, or whose node is offline.
type backupRetry struct {
	attempted time.Time
	delay     time.Duration
	notBefore time.Time // zero once the delay has passed
	offline   bool
}

func (t backupRetry) waits() bool { return t.offline || !t.notBefore.IsZero() }

// PostponeBackup schedules another attempt at a backup, without reporting a failure.
func (s *Scheduler) PostponeBackup(now time.Time, service string, index int) {
	if r := s.backups.records[service]; r != nil {
		delay := min(max(backupDelayFactor*r.retries[index].delay, minBackupDelay), maxBackupDelay)
		setKey(&r.retries, index, backupRetry{attempted: now, delay: delay, notBefore: now.Add(delay)})
		s.backups.pollAt(now.Add(backupPollInterval))
	}
}

// retryNow ends the delays of a service's backups.
func (bs *backupSchedule) retryNow(r *backupRecord) {
	for index, t := range r.retries {
		t.notBefore = time.Time{}
		r.retries[index] = t
	}
	if len(r.retries) > 0 {
		bs.emit(Event{VolumeWork: true})
	}
}

// offlineCheck returns a function that reports whether an instance's node is offline.
func (bs *backupSchedule) offlineCheck() func(*Instance) bool {
	bs.resetLiveness()
	bs.refreshAgents()
	return func(i *Instance) bool {
		return !bs.responds(i.Agent) || bs.agentTable.byID[i.Agent].state == agentUnreachable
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
	now, isOffline, ready := bs.lastSettled, bs.offlineCheck(), false
	for id, r := range bs.records {
		for index, t := range r.retries {
			b := bs.statusAt(id, index)
			if !b.unmet() {
				delete(r.retries, index)
			}
			if !b.unmet() || !t.waits() {
				continue
			}
			if t.offline = isOffline(bs.services[id].residentAt(index)); t.offline && t.delay > reconnectDelay {
				t.notBefore = t.attempted.Add(reconnectDelay)
			}
			if !now.Before(t.notBefore) || now.Before(t.attempted) { // the clock may have been set back
				t.notBefore = time.Time{}
			}
			switch r.retries[index] = t; {
			case !t.waits():
				ready = true
			case b.Due || t.offline:
				next = driver.Earliest(next, now.Add(backupPollInterval))
			default:
				next = driver.Earliest(next, t.notBefore.Add(backupPollInterval))
			}
		}
	}
	if bs.poll = nil; !next.IsZero() {
		bs.pollAt(next)
	}
	if ready {
		bs.emit(Event{VolumeWork: true})
	}
}
