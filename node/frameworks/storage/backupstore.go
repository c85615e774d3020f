package storage

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/storage/protection"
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
	searchPoll *timers.Timer                  // see pollAwaitedNodes; may be nil
	definition definition.Backup              // as advance last saw it
	retries    map[int]protection.BackupRetry // by index
	dueSpares  []int                          // indexes whose backups wait for the service to be scaled up
}

func (bs *backupSchedule) load(key string, value []byte) error {
	service := key[len(backupKeys):]
	r := &backupRecord{}
	if err := json.Unmarshal(value, r); err != nil {
		return err
	}
	if _, err := bs.definedVolume(service); err != nil && !r.Wiped {
		return err
	}
	bs.records[service] = r
	bs.wakeWorker()
	return nil
}

func (bs *backupSchedule) store(service string) {
	if r := bs.records[service]; r != nil {
		r.Split = true
		bs.driver.Write(backupKeys+service, r)
	} else {
		bs.driver.Write(backupKeys+service, nil)
	}
	bs.wakeWorker()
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
	bs.driver.Write(resultKey(service, index), bs.records[service].Instances[index])
}

// result returns nil if an index has none.
func (bs *backupSchedule) result(service string, index int) *protection.BackupResult {
	if r := bs.records[service]; r != nil {
		return r.Instances[index]
	}
	return nil
}

// editResult changes and stores the result of an index, if the service has scheduled backups. It ends a retry's delay.
func (bs *backupSchedule) editResult(vol *Volume, index int, edit func(*protection.BackupResult)) {
	r := bs.records[vol.id]
	if r == nil || r.Wiped {
		return
	}
	setKey(&r.Instances, index, cmp.Or(r.Instances[index], &protection.BackupResult{}))
	edit(r.Instances[index])
	delete(r.retries, index)
	bs.storeResult(vol.id, index)
	bs.wakeWorker()
}

func (bs *backupSchedule) replaceResults(service string, results map[int]*protection.BackupResult) {
	r := bs.records[service]
	for index := range r.Instances {
		bs.driver.Write(resultKey(service, index), nil)
	}
	for index, result := range results {
		bs.driver.Write(resultKey(service, index), result)
	}
	r.Instances = results
}

// cancelDue is called when an index has lost its copy, which leaves nothing to back up.
func (bs *backupSchedule) cancelDue(vol *Volume, index int) {
	if result := bs.result(vol.id, index); result != nil {
		result.Due = false
		result.Error = ""
		bs.storeResult(vol.id, index)
	}
	bs.store(vol.id)
}
