package services

import (
	"cmp"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"muster/node/frameworks/services/volumeops"
	"muster/offers/timers"
)

const (
	backupKeys = "backup"  // followed by the service ID
	resultKeys = "result/" // followed by the index and the service ID
)

// maxJointResults is how many results stay in their service's entry, which keeps small clusters able to downgrade.
const maxJointResults = 4

// backupRecord is a service's stored backups, with the state that a new leader computes again.
type backupRecord struct {
	volumeops.Backups
	searchError string
	next        time.Time
	timer       *timers.Timer // nil until next has been computed
}

func (bs *backupSchedule) load(service string, value []byte) error {
	r := &backupRecord{}
	if err := json.Unmarshal(value, r); err != nil {
		return err
	}
	if bs.services[service] == nil && !r.Wiped { // an earlier release has deleted the service
		bs.write(backupKeys+service, nil)
		return nil
	}
	bs.records[service] = r
	bs.emit(Event{VolumeWork: true})
	return nil
}

func (bs *backupSchedule) store(service string) {
	switch r := bs.records[service]; {
	case r == nil:
		bs.write(backupKeys+service, nil)
	case r.Split:
		header := *r
		header.Instances = nil
		bs.write(backupKeys+service, header)
	default:
		bs.write(backupKeys+service, r)
	}
	bs.emit(Event{VolumeWork: true})
}

func resultKey(service string, index int) string { return resultKeys + strconv.Itoa(index) + service }

// loadResult relies on the service's record being loaded first.
func (bs *backupSchedule) loadResult(key string, value []byte) error {
	number, service, _ := strings.Cut(key[len(resultKeys):], "/")
	index, err := strconv.Atoi(number)
	r, result := bs.records["/"+service], &volumeops.BackupResult{}
	if err := cmp.Or(err, json.Unmarshal(value, result)); err != nil || r == nil {
		return err
	}
	setKey(&r.Instances, index, result)
	return nil
}

func (bs *backupSchedule) storeResult(service string, index int) {
	if r := bs.records[service]; r.Split {
		bs.write(resultKey(service, index), r.Instances[index])
	} else {
		bs.store(service)
	}
}

// replaceResults must be followed by store.
func (bs *backupSchedule) replaceResults(service string, results map[int]*volumeops.BackupResult) {
	r := bs.records[service]
	if r.Split {
		for index := range r.Instances {
			bs.write(resultKey(service, index), nil)
		}
		for index, result := range results {
			bs.write(resultKey(service, index), result)
		}
	}
	r.Instances = results
}
