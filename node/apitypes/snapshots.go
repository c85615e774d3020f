package apitypes

import "time"

// SnapshotSchedulePath is the route of the cluster's SnapshotSchedule.
const SnapshotSchedulePath = "/muster/v1/snapshot-schedule"

// SnapshotSchedule makes the leader save snapshots to S3. The zero value means no schedule.
type SnapshotSchedule struct {
	To              string `json:"to,omitempty"`     // s3://BUCKET/PREFIX
	Secret          string `json:"secret,omitempty"` // holds the credentials
	Key             string `json:"key,omitempty"`    // a public age key
	IntervalSeconds int    `json:"interval_seconds,omitempty"`
	Keep            int    `json:"keep,omitempty"`
}

// Interval returns the time between snapshots.
func (s SnapshotSchedule) Interval() time.Duration {
	return time.Duration(s.IntervalSeconds) * time.Second
}

// SnapshotStatus is a schedule with its latest result.
type SnapshotStatus struct {
	SnapshotSchedule
	Saved    time.Time `json:"saved,omitzero"`
	Location string    `json:"location,omitempty"`
	Error    string    `json:"error,omitempty"`   // of the last attempt
	Warning  string    `json:"warning,omitempty"` // why deleting old snapshots may free no space
}
