package services

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/protection"
	"muster/offers/lib/timers"
)

const (
	backupKeys = "backup"  // followed by the service ID
	resultKeys = "result/" // followed by the index and the service ID
)

// backupRecord is a service's stored backups, with the state that a new leader computes again.
type backupRecord struct {
	protection.Backups
	next       time.Time
	timer      *timers.Timer                  // nil until next has been computed
	definition definition.Backup              // as advance last saw it
	retries    map[int]protection.BackupRetry // by index
	dueSpares  []int                          // indexes whose backups wait for the service to be scaled up
}

func (bs *backupSchedule) load(service string, value []byte) error {
	r := &backupRecord{}
	if err := json.Unmarshal(value, r); err != nil {
		return err
	}
	if bs.services[service] == nil && !r.Wiped {
		return errNoService
	}
	bs.records[service] = r
	bs.emit(Event{VolumeWork: true})
	return nil
}

func (bs *backupSchedule) store(service string) {
	if r := bs.records[service]; r != nil {
		r.Split = true
		bs.write(backupKeys+service, r)
	} else {
		bs.write(backupKeys+service, nil)
	}
	bs.emit(Event{VolumeWork: true})
}

func resultKey(service string, index int) string { return resultKeys + strconv.Itoa(index) + service }

// loadResult relies on the service's record being loaded first.
func (bs *backupSchedule) loadResult(key string, value []byte) error {
	number, service, _ := strings.Cut(key[len(resultKeys):], "/")
	index, err := strconv.Atoi(number)
	r, result := bs.records["/"+service], &protection.BackupResult{}
	if err := cmp.Or(err, json.Unmarshal(value, result)); err != nil || r == nil {
		return err
	}
	setKey(&r.Instances, index, result)
	return nil
}

func (bs *backupSchedule) storeResult(service string, index int) {
	bs.write(resultKey(service, index), bs.records[service].Instances[index])
}

// result returns nil if an index has none.
func (bs *backupSchedule) result(service string, index int) *protection.BackupResult {
	if r := bs.records[service]; r != nil {
		return r.Instances[index]
	}
	return nil
}

// editResult changes and stores the result of an index, if the service has scheduled backups. It ends a retry's delay.
func (bs *backupSchedule) editResult(sv *Service, index int, edit func(*protection.BackupResult)) {
	r := bs.records[sv.id]
	if r == nil || r.Wiped {
		return
	}
	setKey(&r.Instances, index, cmp.Or(r.Instances[index], &protection.BackupResult{}))
	edit(r.Instances[index])
	delete(r.retries, index)
	bs.storeResult(sv.id, index)
	bs.emit(Event{VolumeWork: true})
}

func (bs *backupSchedule) replaceResults(service string, results map[int]*protection.BackupResult) {
	r := bs.records[service]
	for index := range r.Instances {
		bs.write(resultKey(service, index), nil)
	}
	for index, result := range results {
		bs.write(resultKey(service, index), result)
	}
	r.Instances = results
}
