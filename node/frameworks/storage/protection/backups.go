package protection

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/volumes/backups"
)

// Backups is the stored state of a service's scheduled backups. Like moves, they are executed by a worker.
type Backups struct {
	Schedule  string                `json:"schedule"` // the schedule and time zone that Checked applies to
	Checked   time.Time             `json:"checked"`  // all backups up to this time have been marked as due
	Instances map[int]*BackupResult `json:"-"`        // by index; each has its own entry
	// Split is always true. Without it, a leader of 0.7.0 would store Instances in this entry.
	Split bool `json:"split,omitempty"`
	// Searching is set until the existing backups of a new service have been listed.
	Searching bool `json:"searching,omitempty"`
	// Wiped is all that remains of a deleted service that may have backups. A new service with its ID starts empty.
	Wiped bool `json:"wiped,omitempty"`
	// WasWiped is set if the record has replaced a Wiped one.
	WasWiped bool `json:"wasWiped,omitempty"`
	// SearchTimedOut is when a leader of 0.7.0 stopped waiting for an unreadable store, until the warning expires.
	SearchTimedOut time.Time `json:"searchTimedOut,omitzero"`
	// FoundHosts lists the hosts that have been matched to each host name in found backups.
	FoundHosts map[string][]string `json:"foundHosts,omitempty"`
}

// BackupResult is the state of an instance's scheduled backups.
type BackupResult struct {
	Due      bool      `json:"due,omitempty"`      // a backup is waiting, running, or to be retried
	Time     time.Time `json:"time,omitzero"`      // of the last successful backup
	Location string    `json:"location,omitempty"` // of the last successful backup
	Bytes    int64     `json:"bytes,omitempty"`
	Error    string    `json:"error,omitempty"` // why the last backup failed; "" if it succeeded
	Failed   time.Time `json:"failed,omitzero"`

	// These fields describe the last successful backup too.
	Source  string `json:"instanceId,omitempty"`
	Lineage string `json:"lineage,omitempty"`
	Warning string `json:"warning,omitempty"` // for example, why old backups were not deleted
	// SameDisk means that the backup would be lost together with the volumes.
	SameDisk bool `json:"sameDisk,omitempty"`
	// Recipient is the public key for which the backup is encrypted.
	Recipient string `json:"recipient,omitempty"`

	// Branches supplements these fields for the volumes that have had the index, oldest first. See BranchOf.
	Branches []Branch `json:"branches,omitempty"`
}

// ScheduleStep is what the time or a definition has done to a backup schedule.
type ScheduleStep int

// The values of ScheduleStep.
const (
	ScheduleWaits    ScheduleStep = iota
	ScheduleRestarts              // the schedule has changed, or the clock was set back
	ScheduleFires                 // a round is due, however many have been missed
)

// Advance updates Schedule and Checked. next is the first scheduled time after Checked, or zero.
func (r *Backups) Advance(now, next time.Time, b *definition.Backup) ScheduleStep {
	switch schedule := b.Schedule + " " + b.TimeZone; {
	case r.Schedule != schedule || r.Checked.After(now.Add(time.Hour)): // a small step of the clock repeats nothing
		r.Schedule, r.Checked = schedule, now
		return ScheduleRestarts
	case !next.IsZero() && !now.Before(next):
		r.Checked = now
		return ScheduleFires
	}
	return ScheduleWaits
}

// NextRound returns the results to keep for some indexes. It marks those as due whose value is true.
func (r *Backups) NextRound(indexes map[int]bool) map[int]*BackupResult {
	results := map[int]*BackupResult{}
	for index, due := range indexes {
		results[index] = cmp.Or(r.Instances[index], &BackupResult{})
		results[index].Due = results[index].Due || due
	}
	return results
}

// DeletionDiscardsData reports whether deleting a service also gives up the data in its backups. Manual backups leave no
// record, so any volume counts, unless the store may hold data that the service has never had.
func (r *Backups) DeletionDiscardsData(hasVolumes, hasUnrestored bool) bool {
	return len(r.Instances) > 0 || r.WasWiped || (hasVolumes && !hasUnrestored && r.SearchTimedOut.IsZero())
}

// AddFoundHost returns false if a host is already in FoundHosts, or cannot share its name.
func (r *Backups) AddFoundHost(host string) bool {
	name := backups.SafeHost(host)
	if !strings.Contains(name, "-") || slices.Contains(r.FoundHosts[name], host) {
		return false
	}
	if r.FoundHosts == nil {
		r.FoundHosts = map[string][]string{}
	}
	r.FoundHosts[name] = append(r.FoundHosts[name], host)
	return true
}
