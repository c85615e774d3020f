package tasklabel

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"muster/offers/mesos"
)

// These task labels tell an agent what to do with a task while the agent has no leader.
const (
	// OfflineRestart is RestartAlways or RestartOnFailure.
	OfflineRestart = "MUSTER_OFFLINE_RESTART"
	// OfflineRestartAfterReboot is "true" to restart a task without OfflineRestart after a reboot.
	OfflineRestartAfterReboot = "MUSTER_OFFLINE_RESTART_AFTER_REBOOT"
	// OfflineStop is the number of seconds without a leader after which the task is killed.
	OfflineStop = "MUSTER_OFFLINE_STOP_SECONDS"

	RestartAlways    = "always"
	RestartOnFailure = "on-failure" // a task that exits with status 0 is not restarted
)

// OfflinePolicy is the parsed form of a task's offline labels. With the zero value the agent leaves the task alone.
type OfflinePolicy struct {
	Restart     string // RestartAlways, RestartOnFailure or ""
	AfterReboot bool
	StopAfter   time.Duration
}

// OfflinePolicyOf returns the policy in the task's labels, or the zero policy and an error if a value is invalid.
func OfflinePolicyOf(t *mesos.TaskInfo) (OfflinePolicy, error) {
	var p OfflinePolicy
	for _, l := range t.GetLabels().GetLabels() {
		switch key, value := l.GetKey(), l.GetValue(); key {
		case OfflineRestart:
			if p.Restart = value; value != RestartAlways && value != RestartOnFailure {
				return OfflinePolicy{}, fmt.Errorf("label %s: got %q, expected %q or %q",
					key, value, RestartAlways, RestartOnFailure)
			}
		case OfflineRestartAfterReboot:
			if p.AfterReboot = value == "true"; !p.AfterReboot {
				return OfflinePolicy{}, fmt.Errorf(`label %s: got %q, expected "true"`, key, value)
			}
		case OfflineStop:
			seconds, err := strconv.ParseFloat(value, 64)
			if err != nil || !(seconds > 0) { // the negated comparison also catches NaN
				return OfflinePolicy{}, fmt.Errorf("label %s: got %q, expected a positive number", key, value)
			}
			p.StopAfter = max(time.Duration(min(seconds, math.MaxInt32)*float64(time.Second)), 1)
		}
	}
	return p, nil
}

// OfflineRestarts summarizes how often an agent has restarted a task while it had no leader.
type OfflineRestarts struct {
	Count int
	Time  time.Time // when the task last stopped
	Cause string    // why the task last stopped
}

// Status labels that carry OfflineRestarts.
const (
	restartCountLabel = "offline_restarts"
	restartTimeLabel  = "offline_restart_time"
	restartCauseLabel = "offline_restart_cause"
)

// AddTo adds r to a status, unless the task was never restarted.
func (r OfflineRestarts) AddTo(s *mesos.TaskStatus) {
	if r.Count == 0 {
		return
	}
	s.Labels = &mesos.Labels{Labels: append(s.GetLabels().GetLabels(),
		&mesos.Label{Key: new(restartCountLabel), Value: new(strconv.Itoa(r.Count))},
		&mesos.Label{Key: new(restartTimeLabel), Value: new(r.Time.UTC().Format(time.RFC3339Nano))},
		&mesos.Label{Key: new(restartCauseLabel), Value: &r.Cause},
	)}
}

// OfflineRestartsOf returns the restarts that a status reports. A custom executor can send any labels, so an invalid
// one leaves its field zero.
func OfflineRestartsOf(s *mesos.TaskStatus) (r OfflineRestarts) {
	for _, l := range s.GetLabels().GetLabels() {
		switch l.GetKey() {
		case restartCountLabel:
			if n, err := strconv.ParseUint(l.GetValue(), 10, 31); err == nil {
				r.Count = int(n)
			}
		case restartTimeLabel:
			at, err := time.Parse(time.RFC3339Nano, l.GetValue())
			if year := at.UTC().Year(); err == nil && year >= 0 && year <= 9999 { // JSON cannot encode other years
				r.Time = at.UTC()
			}
		case restartCauseLabel:
			r.Cause = l.GetValue()
		}
	}
	return r
}
