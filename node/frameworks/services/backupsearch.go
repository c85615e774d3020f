package services

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"muster/node/frameworks/app"
	"muster/node/frameworks/placement"
	"muster/node/volumes/backups"
	"muster/offers/mesos"
)

// A new service may have backups from a cluster that was rebuilt. It creates no volumes until the worker has listed
// backup.to. Each instance that has backups there then begins as a lost instance; see lost.go.

const (
	// unknownAgent is the agent of an instance that is known only from its backups.
	unknownAgent = "unknown"
	// maxFoundInstances limits the records that the file names in a store can create.
	maxFoundInstances = 1000
	// maxFoundIndexes is that limit for a replicated service with more instances, whose number any deployer can choose.
	maxFoundIndexes = 5000
	// searchWarningPeriod is the minimum time for which a search that has timed out is reported.
	searchWarningPeriod = 24 * time.Hour
)

// BackupSearch is a request for the worker to list the backups of a new service.
type BackupSearch struct {
	Service, Role string
	Backup        app.Backup
	Global        bool
	Nodes         []placement.Node // the active nodes in the service's pools
	Excluded      map[string]bool  // the agent IDs of those that the service's constraints exclude
}

// Trusts reports whether a backup that a node lists may cause an automatic restore. A confined node is trusted only
// with the backups that it could have written.
func (search BackupSearch) Trusts(n *placement.Node, b backups.Backup) bool {
	return !n.Confined() || !search.Excluded[n.Agent] && (!search.Global || b.Node == backups.SafeHost(n.Host))
}

// ErrTooManyHosts means that a search must not finish. Ignoring some hosts would let invented names displace a real
// one, whose node would start empty when it joins.
var ErrTooManyHosts = errors.New("too many hosts or instances")

// CheckHosts returns ErrTooManyHosts if the scheduler cannot record all hosts or indexes that have backups.
func (search BackupSearch) CheckHosts(listed []backups.Backup) error {
	if !search.Global {
		if n := len(latestPerInstance(false, listed, nil)); n > maxFoundIndexes {
			return fmt.Errorf("%w: %d have backups, and the limit is %d: move some elsewhere, or change backup.to",
				ErrTooManyHosts, n, maxFoundIndexes)
		}
		return nil
	}
	absent := map[string]bool{}
	for _, b := range listed {
		absent[b.Node] = true
	}
	for _, n := range search.Nodes {
		delete(absent, backups.SafeHost(n.Host))
	}
	if len(absent) <= maxFoundInstances {
		return nil
	}
	return fmt.Errorf("%w: %d have backups but are not active nodes, and the limit is %d: join them, move their "+
		"backups elsewhere, or change backup.to", ErrTooManyHosts, len(absent), maxFoundInstances)
}

// BackupSearches returns the searches that services are waiting for.
func (s *Scheduler) BackupSearches() (out []BackupSearch) {
	if s.recovery != nil && s.recovery.incomplete() {
		return nil // the volumes may be on a node that has not reported yet
	}
	for _, id := range slices.Sorted(maps.Keys(s.backups)) {
		if a := s.App(id); s.backups[id].Searching && a != nil && a.Backup != nil {
			search := BackupSearch{
				Service: id, Role: a.Role, Backup: *a.Backup, Global: a.IsGlobal(), Excluded: map[string]bool{},
			}
			matches := placement.Matcher(a)
			s.refreshAgents()
			for _, m := range s.agentTable.list() {
				if m.state == agentActive && m.PoolMismatch(a) == "" {
					search.Excluded[m.Agent] = !matches(m.Node)
					search.Nodes = append(search.Nodes, *m.Node)
				}
			}
			out = append(out, search)
		}
	}
	return out
}

// searchingRecord returns nil if a search has finished, or if the definition has changed since it began.
func (s *Scheduler) searchingRecord(search BackupSearch) *backupRecord {
	r, a := s.backups[search.Service], s.App(search.Service)
	if r == nil || !r.Searching || a == nil || a.Backup == nil || *a.Backup != search.Backup ||
		a.IsGlobal() != search.Global {
		return nil
	}
	return r
}

// FailBackupSearch records why the worker is repeating a search.
func (s *Scheduler) FailBackupSearch(search BackupSearch, why string) {
	if r := s.searchingRecord(search); r != nil && r.searchError != why {
		r.searchError = why
		s.driver.Revive()
	}
}

// RecordBackupSearchTimeout adds a warning to the status of a service that is about to start without a complete search.
func (s *Scheduler) RecordBackupSearchTimeout(now time.Time, search BackupSearch) {
	if r := s.searchingRecord(search); r != nil {
		r.SearchTimedOut = now
		s.storeBackups(search.Service)
	}
}

// expireSearchWarning removes that warning after searchWarningPeriod, or when a user restores the service.
func (s *Scheduler) expireSearchWarning(now time.Time, sv *Service, r *backupRecord) {
	if r.SearchTimedOut.IsZero() {
		return
	}
	restores := func(m Move) bool { return m.Service == sv.id && m.Kind == Restore }
	if now.Sub(r.SearchTimedOut) >= searchWarningPeriod || slices.ContainsFunc(s.Moves(), restores) {
		r.SearchTimedOut = time.Time{}
		s.storeBackups(sv.id)
	}
}

// deletionDiscardsData reports whether deleting a service also gives up the data in its backups. Manual backups leave no
// record, so any volume counts, unless the store may hold data that the service has never had.
func (r *backupRecord) deletionDiscardsData(sv *Service) bool {
	instances := sv.sortedInstances()
	unrestored := slices.ContainsFunc(instances, func(i *Instance) bool { return i.Agent == unknownAgent })
	return len(r.Instances) > 0 || r.WasWiped ||
		slices.ContainsFunc(instances, (*Instance).resident) && !unrestored && r.SearchTimedOut.IsZero()
}

// FinishBackupSearch lets a service start the instances that have no backups. An instance whose latest backup is only
// in untrusted waits for a user, regardless of backup.onLoss. See BackupSearch.Trusts. The backups must have passed
// BackupSearch.CheckHosts.
func (s *Scheduler) FinishBackupSearch(
	now time.Time, search BackupSearch, found []backups.Backup, untrusted ...backups.Backup,
) {
	s.settle(now)
	r, sv := s.searchingRecord(search), s.services[search.Service]
	if r == nil {
		return
	}
	volumeHosts := map[string]string{}
	for _, i := range sv.sortedInstances() {
		if i.resident() {
			volumeHosts[backups.SafeHost(i.Host)] = i.Host
		}
	}
	for _, b := range latestPerInstance(sv.App.IsGlobal(), found, untrusted) {
		switch {
		case !sv.App.IsGlobal():
			others := sv.instancesAt(b.Index)
			if b.Index >= max(maxFoundInstances, sv.App.Instances) || slices.ContainsFunc(others, (*Instance).resident) {
				continue
			}
			for _, other := range others {
				if other.vacant() {
					s.deleteInstance(sv, other)
				}
			}
			s.addLostInstance(now, sv, b.Index, unknownAgent, b.untrusted)
		case volumeHosts[b.Node] != "":
			r.addFoundHost(volumeHosts[b.Node])
		case b.Node != "":
			s.addLostInstance(now, sv, sv.unusedIndexes(1)[0], b.Node, b.untrusted)
		}
	}
	r.Searching, s.changed[sv.id] = false, true
	delete(s.starting, sv.id) // discards the refusals, and revives the offers
	s.storeBackups(sv.id)
	s.Tick(now)
}

type foundBackup struct {
	backups.Backup
	untrusted bool
}

// latestPerInstance returns the latest backup of each instance. The instances with trusted backups come first.
func latestPerInstance(global bool, trusted, untrusted []backups.Backup) (latest []foundBackup) {
	positions := map[string]int{}
	for n, b := range slices.Concat(trusted, untrusted) {
		key, found := b.Node, foundBackup{b, n >= len(trusted)}
		if !global {
			key = strconv.Itoa(b.Index)
		}
		if at, seen := positions[key]; !seen {
			positions[key] = len(latest)
			latest = append(latest, found)
		} else if b.Time.After(latest[at].Time) {
			latest[at] = found
		}
	}
	return latest
}

func (s *Scheduler) addLostInstance(now time.Time, sv *Service, index int, host string, manual bool) {
	a := sv.App
	i := &Instance{
		Service: sv.id, Index: index, Task: placement.TaskID(placement.InstanceID(sv.id, s.driver.UUID()), 0),
		Version: a.Version, Config: a.VersionInfo.LastConfigChange, Agent: unknownAgent, Host: host, Role: a.Role,
		State: mesos.TaskState_TASK_GONE_BY_OPERATOR.String(), Staged: now,
		Dormant: true, Lost: true, Spare: !a.IsGlobal() && index >= a.Instances, agentMissing: true,
		ManualRestore: manual,
	}
	for _, path := range slices.Sorted(maps.Keys(placement.DeclaredVolumes(a))) {
		i.Volumes = append(i.Volumes, placement.Volume{Path: path})
	}
	s.index(sv, i)
	s.storeInstance(i)
}

// refuseForBackupSearch reports whether a service must not create volumes yet, and records why.
func (s *Scheduler) refuseForBackupSearch(now time.Time, sv *Service, n *placement.Node) bool {
	r := s.backups[sv.id]
	if r == nil || !r.Searching || !sv.hasBackups() {
		return false
	}
	if sv.refusals != nil {
		sv.refusals[n.Agent] = placement.Refusal{
			Agent: n.Agent, Host: n.Host, Time: now, Reason: placement.NoReservation,
			Text: fmt.Sprintf("checking %s for existing backups: %s", sv.App.Backup.To, cmp.Or(r.searchError, "in progress")),
		}
	}
	return true
}
