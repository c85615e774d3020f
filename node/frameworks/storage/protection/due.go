package protection

import (
	"cmp"
	"time"
)

const minPassRetryDelay = 5 * time.Second

// PassTimer decides when the passes of a standby copy are due. Each method returns the time to wait.
type PassTimer struct {
	Interval time.Duration
	retry    time.Duration // the next delay after a failure; 0 stands for the first
}

// First is for a copy whose last pass began at the given time, which may be zero or, after a step of the clock, ahead.
func (t *PassTimer) First(now, last time.Time) time.Duration {
	return min(t.Interval, last.Add(t.Interval).Sub(now))
}

// AfterSuccess includes a pause after a pass that has overrun, so that the disks are not read continually.
func (t *PassTimer) AfterSuccess(now, began time.Time) time.Duration {
	t.retry = 0
	return max(began.Add(t.Interval).Sub(now), t.Interval/10)
}

// AfterFailure doubles up to the interval.
func (t *PassTimer) AfterFailure() time.Duration {
	wait := cmp.Or(t.retry, minPassRetryDelay)
	t.retry = min(2*wait, t.Interval)
	return wait
}

// Each attempt at a backup may freeze the instance, so the delays grow quickly.
const (
	minBackupDelay    = 20 * time.Second
	maxBackupDelay    = time.Hour
	backupDelayFactor = 3
	reconnectDelay    = time.Minute // the least time between attempts that a flapping node causes
)

// BackupRetry decides when a backup is due again after it has failed, or while its node is offline.
type BackupRetry struct {
	attempted time.Time
	Delay     time.Duration // 0 before the first attempt
	NotBefore time.Time     // zero once the delay has passed
	Offline   bool
}

// Waits reports whether the backup must not be attempted yet.
func (t BackupRetry) Waits() bool { return t.Offline || !t.NotBefore.IsZero() }

// AfterAttempt returns the state after another attempt that has not finished the backup.
func (t BackupRetry) AfterAttempt(now time.Time) BackupRetry {
	delay := min(max(backupDelayFactor*t.Delay, minBackupDelay), maxBackupDelay)
	return BackupRetry{attempted: now, Delay: delay, NotBefore: now.Add(delay)}
}

// At returns the state at a later time. A node that was offline gets its next attempt soon after it has returned.
func (t BackupRetry) At(now time.Time, offline bool) BackupRetry {
	if t.Offline = offline; offline && t.Delay > reconnectDelay {
		t.NotBefore = t.attempted.Add(reconnectDelay)
	}
	if !now.Before(t.NotBefore) || now.Before(t.attempted) { // the clock may have been set back
		t.NotBefore = time.Time{}
	}
	return t
}
