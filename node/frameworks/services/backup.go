package services

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/services/volumeops"
	"muster/node/volumes/backups"
	"muster/offers/registry/gate"
	"muster/offers/timers"
)

const (
	backupKeys = "backup"  // followed by the service ID
	resultKeys = "result/" // followed by the index and the service ID
)

// backupRecord is the stored state of a service's scheduled backups. Like moves, they are executed by a worker.
type backupRecord struct {
	Schedule  string                `json:"schedule"` // the schedule and time zone that Checked applies to
	Checked   time.Time             `json:"checked"`  // all backups up to this time have been marked as due
	Instances map[int]*BackupResult `json:"instances"`
	// Split means that each of Instances has its own entry. Earlier releases expect them in this one.
	Split bool `json:"split,omitempty" since:"5"`
	// Searching is set until the existing backups of a new service have been listed; see backupsearch.go.
	Searching bool `json:"searching,omitempty" since:"0"`
	// Wiped is all that remains of a deleted service that may have backups. A new service with its ID starts empty.
	Wiped bool `json:"wiped,omitempty" since:"0"`
	// WasWiped is set if the record has replaced a Wiped one.
	WasWiped bool `json:"wasWiped,omitempty" since:"0"`
	// SearchTimedOut is when the service stopped waiting for an unreadable store. It is zero once the warning expires.
	SearchTimedOut time.Time `json:"searchTimedOut,omitzero" since:"0"`
	// FoundHosts lists the hosts that have been matched to each host name in found backups; see backuphosts.go.
	FoundHosts map[string][]string `json:"foundHosts,omitempty" since:"0"`

	searchError string
	next        time.Time
	timer       *timers.Timer // nil until next has been computed
}

// BackupResult is the state of an instance's scheduled backups.
type BackupResult struct {
	Due      bool      `json:"due,omitempty"`      // a backup is waiting or running
	Time     time.Time `json:"time,omitzero"`      // of the last successful backup
	Location string    `json:"location,omitempty"` // of the last successful backup
	Bytes    int64     `json:"bytes,omitempty"`
	Error    string    `json:"error,omitempty"` // why the last backup failed; "" if it succeeded
	Failed   time.Time `json:"failed,omitzero"`

	// These fields describe the last successful backup too.
	Source  string `json:"instanceId,omitempty" since:"0"`
	Lineage string `json:"lineage,omitempty" since:"0"`
	Warning string `json:"warning,omitempty" since:"0"` // for example, why old backups were not deleted
}

// BackupStatus describes the scheduled backups of one instance.
type BackupStatus struct {
	VolumeSet
	BackupResult
	Backup app.Backup
	Next   time.Time
}

// Backups returns the status of each instance that has scheduled backups, by service and index.
func (s *Scheduler) Backups() []BackupStatus { return s.listBackups() }

func (s *Scheduler) listBackups() (out []BackupStatus) {
	for _, id := range slices.Sorted(maps.Keys(s.backups)) {
		if sv := s.services[id]; sv != nil {
			for _, i := range sv.sortedInstances() {
				if status, scheduled := s.backupStatus(sv, i); scheduled {
					out = append(out, status)
				}
			}
		}
	}
	return out
}

// backupStatus also reports whether an instance, which may be nil, has scheduled backups.
func (s *Scheduler) backupStatus(sv *Service, i *Instance) (status BackupStatus, scheduled bool) {
	r := s.backups[sv.id]
	if r == nil || !sv.hasBackups() || i == nil || !i.Lost && (i.Spare || !i.resident()) {
		return status, false
	}
	status = BackupStatus{VolumeSet: volumeSetOf(i), Backup: *sv.App.Backup, Next: r.next}
	if result := r.Instances[i.Index]; result != nil {
		status.BackupResult = *result
	}
	if status.Warning == "" && !r.SearchTimedOut.IsZero() {
		status.Warning = "it started empty, because " + status.Backup.To + " could not be checked for earlier backups"
	}
	if i.Lost {
		status.Error, status.Failed, status.Next = sv.describeLoss(i), r.Checked, time.Time{}
	}
	status.Due = status.Due && s.recoveryHold(sv, i.Index) == ""
	if s.recovery != nil && slices.Contains(s.recovery.RetentionHeld, sv.id) {
		status.Backup.Keep = 0
	}
	return status, true
}

// RunnableBackups returns the due backups that may run now, and the number of instances whose backups fail. A backup
// stays in the result until FinishBackup, after which the caller must call this again.
func (s *Scheduler) RunnableBackups() (runnable []BackupStatus, failing int) {
	if s.volumeWork {
		s.volumeWork = false
		s.refillQueue()
	}
	s.backupQueue.Advance(func(b volumeops.QueuedBackup) (due bool) {
		if sv := s.services[b.Service]; sv != nil {
			if status, _ := s.backupStatus(sv, sv.residentAt(b.Index)); status.Due {
				runnable, due = append(runnable, status), true
			}
		}
		return due
	})
	return runnable, len(s.failingBackups)
}

func (s *Scheduler) refillQueue() {
	var due []volumeops.QueuedBackup
	var sites map[string]string
	if s.policy.Sites != nil {
		sites = s.policy.Sites()
	}
	clear(s.failingBackups)
	for _, b := range s.listBackups() {
		if b.Error != "" {
			s.failingBackups[resultKey(b.Service, b.Index)] = true
		}
		if b.Due {
			due = append(due, volumeops.QueuedBackup{
				Service: b.Service, Index: b.Index, Store: b.Backup.To, Site: cmp.Or(sites[b.Agent], b.Agent),
			})
		}
	}
	s.backupQueue.Refill(due)
}

// BackupQuery returns the query for an instance's backups. It has a lineage only if the instance has lost the volumes
// of its last scheduled backup. Volumes that are in use may be an empty replacement, so their lineage proves nothing.
func (s *Scheduler) BackupQuery(service string, index int) backups.Query {
	q, sv := backups.Query{Index: index}, s.services[service]
	if sv == nil || sv.App == nil || sv.residentAt(index) == nil {
		return q
	}
	i := sv.residentAt(index)
	if sv.App.IsGlobal() {
		q.Node = i.Host
	}
	if r := s.backups[service]; i.Lost && r != nil && r.Instances[index] != nil && r.Instances[index].Source == i.ID() {
		q.Lineage = r.Instances[index].Lineage
	}
	return q
}

func (s *Scheduler) loadBackups(service string, value []byte) error {
	r := &backupRecord{}
	if err := json.Unmarshal(value, r); err != nil {
		return err
	}
	if s.services[service] == nil && !r.Wiped { // an earlier release has deleted the service
		s.write(backupKeys+service, nil)
		return nil
	}
	s.backups[service] = r
	s.emit(Event{VolumeWork: true})
	return nil
}

func (s *Scheduler) storeBackups(service string) {
	switch r := s.backups[service]; {
	case r == nil:
		s.write(backupKeys+service, nil)
	case r.Split:
		header := *r
		header.Instances = nil
		s.write(backupKeys+service, header)
	default:
		s.write(backupKeys+service, r)
	}
	s.emit(Event{VolumeWork: true})
}

func resultKey(service string, index int) string { return resultKeys + strconv.Itoa(index) + service }

// loadResult relies on the service's record being loaded first.
func (s *Scheduler) loadResult(key string, value []byte) error {
	number, service, _ := strings.Cut(key[len(resultKeys):], "/")
	index, err := strconv.Atoi(number)
	r, result := s.backups["/"+service], &BackupResult{}
	if err := cmp.Or(err, json.Unmarshal(value, result)); err != nil || r == nil {
		return err
	}
	setKey(&r.Instances, index, result)
	return nil
}

func (s *Scheduler) storeResult(service string, index int) {
	if r := s.backups[service]; r.Split {
		s.write(resultKey(service, index), r.Instances[index])
	} else {
		s.storeBackups(service)
	}
}

// replaceResults must be followed by storeBackups.
func (s *Scheduler) replaceResults(service string, results map[int]*BackupResult) {
	r := s.backups[service]
	if r.Split {
		for index := range r.Instances {
			s.write(resultKey(service, index), nil)
		}
		for index, result := range results {
			s.write(resultKey(service, index), result)
		}
	}
	r.Instances = results
}

// scheduleBackups marks a service's instances for a backup when one is due. Times that passed without a leader cause
// one backup.
func (s *Scheduler) scheduleBackups(now time.Time, sv *Service) {
	r := s.backups[sv.id]
	if sv.App == nil || sv.App.Backup == nil {
		if r != nil && !r.Wiped {
			s.timers.Stop(r.timer)
			wiped := sv.App == nil && r.deletionDiscardsData(sv)
			s.replaceResults(sv.id, nil)
			delete(s.backups, sv.id)
			if wiped {
				s.backups[sv.id] = &backupRecord{Wiped: true}
			}
			if r.Searching {
				s.driver.Revive()
			}
			s.storeBackups(sv.id)
		}
		return
	}
	if r == nil || r.Wiped {
		r = &backupRecord{WasWiped: r != nil}
		r.Searching = !r.WasWiped && !slices.ContainsFunc(sv.sortedInstances(), (*Instance).resident)
		s.backups[sv.id] = r
	}
	s.expireSearchWarning(now, sv, r)
	b := sv.App.Backup
	if r.timer == nil {
		r.next = b.Next(r.Checked)
	}
	schedule := b.Schedule + " " + b.TimeZone
	switch due := !r.next.IsZero() && !now.Before(r.next); {
	case r.Schedule != schedule || r.Checked.After(now.Add(time.Hour)): // a small step of the clock repeats nothing
		r.Schedule, r.Checked = schedule, now
		s.storeBackups(sv.id)
	case due:
		r.Checked, r.Split = now, r.Split || s.policy.SupportsFormat(gate.V5)
		s.replaceResults(sv.id, sv.markBackupsDue(r.Instances))
		s.storeBackups(sv.id)
	case r.timer != nil:
		return
	}
	s.timers.Stop(r.timer)
	if r.timer, r.next = nil, b.Next(r.Checked); !r.next.IsZero() {
		r.timer = s.timers.Schedule(r.next, func() { r.timer, s.changed[sv.id] = nil, true })
	}
}

func (sv *Service) markBackupsDue(old map[int]*BackupResult) map[int]*BackupResult {
	results := map[int]*BackupResult{}
	for _, i := range sv.Instances {
		if i.resident() && !i.Provisional && i.Agent != unknownAgent {
			if results[i.Index] = old[i.Index]; old[i.Index] == nil {
				results[i.Index] = &BackupResult{}
			}
			if !i.Spare && !i.Lost {
				results[i.Index].Due = true
			}
		}
	}
	return results
}

// FinishBackup records the result of a scheduled backup. If it has an Error, the other fields are ignored.
func (s *Scheduler) FinishBackup(now time.Time, service string, index int, result BackupResult) {
	r := s.backups[service]
	if r == nil || r.Instances[index] == nil {
		return
	}
	if last := r.Instances[index]; result.Error != "" {
		last.Due, last.Error, last.Failed = false, result.Error, now
	} else {
		*last = result
	}
	setMember(s.failingBackups, resultKey(service, index), result.Error != "")
	s.storeResult(service, index)
}
