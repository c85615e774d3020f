package services

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
	"muster/offers/mesos"
)

// A new service may have backups from a cluster that was rebuilt. It creates no volumes until the worker has listed
// backup.to. Each instance that has backups there then begins as a lost instance; see lost.go. The same applies to
// a group volume that has not been used yet.

// searchWarningPeriod is the minimum time for which a search that has timed out is reported.
const searchWarningPeriod = 24 * time.Hour

// BackupSearches returns the searches that services are waiting for.
func (s *Scheduler) BackupSearches() (out []protection.BackupSearch) {
	if s.recoverer.current != nil && s.recoverer.current.Incomplete() {
		return nil // the volumes may be on a node that has not reported yet
	}
	for _, id := range slices.Sorted(maps.Keys(s.backups.records)) {
		if a := s.App(id); s.backups.records[id].Searching && a != nil && a.Backup != nil {
			search := protection.BackupSearch{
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
func (bs *backupSchedule) searchingRecord(search protection.BackupSearch) *backupRecord {
	r, a := bs.records[search.Service], bs.App(search.Service)
	if r == nil || !r.Searching || a == nil || a.Backup == nil || *a.Backup != search.Backup ||
		a.IsGlobal() != search.Global {
		return nil
	}
	return r
}

// FailBackupSearch records why the worker is repeating a search. permanent means that only a user can remove the cause.
func (s *Scheduler) FailBackupSearch(now time.Time, search protection.BackupSearch, why string, permanent bool) {
	if s.backups.searchingRecord(search) == nil {
		return
	}
	sv := s.services[search.Service]
	if sv.searchError() != why {
		s.driver.Revive()
	}
	sv.searchFailure = &searchFailure{backup: search.Backup, time: now, cause: why, permanent: permanent}
}

// searchFailure is the last failed attempt of an unfinished search.
type searchFailure struct {
	backup    definition.Backup
	time      time.Time
	cause     string
	permanent bool
}

// searchError returns why the search with the current definition has failed, or "".
func (sv *Service) searchError() string {
	if f := sv.searchFailure; f != nil && sv.hasBackups() && *sv.App.Backup == f.backup {
		return f.cause
	}
	return ""
}

// expireSearchWarning removes the warning about a search that timed out in 0.7.0 after searchWarningPeriod, or when a
// user restores the service.
func (bs *backupSchedule) expireSearchWarning(now time.Time, sv *Service, r *backupRecord) {
	if r.SearchTimedOut.IsZero() {
		return
	}
	restores := func(m *protection.Move) bool { return m.Kind == protection.Restore }
	if now.Sub(r.SearchTimedOut) >= searchWarningPeriod || slices.ContainsFunc(sv.moves, restores) {
		r.SearchTimedOut = time.Time{}
		bs.store(sv.id)
	}
}

// FinishBackupSearch lets a service start the instances that have no backups. An instance whose latest backup is only
// in untrusted waits for a user, regardless of backup.onLoss. See BackupSearch.Trusts. The backups must have passed
// BackupSearch.CheckHosts.
func (s *Scheduler) FinishBackupSearch(
	now time.Time, search protection.BackupSearch, found []backups.Backup, untrusted ...backups.Backup,
) {
	s.settle(now)
	r, sv := s.backups.searchingRecord(search), s.services[search.Service]
	if r == nil {
		return
	}
	volumeHosts := map[string]string{}
	for _, i := range sv.sortedInstances() {
		if i.Resident() {
			volumeHosts[backups.SafeHost(i.Host)] = i.Host
		}
	}
	found, untrusted = sv.withoutIgnoredBackups(found), sv.withoutIgnoredBackups(untrusted)
	for _, b := range protection.LatestPerInstance(sv.App.IsGlobal(), found, untrusted) {
		switch {
		case !sv.App.IsGlobal():
			others := sv.instancesAt(b.Index)
			if b.Index >= max(protection.MaxFoundInstances, sv.App.Instances) ||
				slices.ContainsFunc(others, (*Instance).Resident) {
				continue
			}
			for _, other := range others {
				if other.Vacant() {
					sv.deleteInstance(other)
				}
			}
			s.backups.addLostInstance(now, sv, b.Index, instance.UnknownAgent, b.Untrusted)
		case volumeHosts[b.Node] != "":
			r.AddFoundHost(volumeHosts[b.Node])
		case b.Node != "":
			s.backups.addLostInstance(now, sv, sv.unusedIndexes(1)[0], b.Node, b.Untrusted)
		}
	}
	r.Searching, s.changed[sv.id] = false, true
	sv.searchFailure = nil
	delete(s.starting, sv.id) // discards the refusals, and revives the offers
	s.backups.store(sv.id)
	s.Tick(now)
}

func (bs *backupSchedule) addLostInstance(now time.Time, sv *Service, index int, host string, manual bool) {
	a, uuid := sv.App, bs.driver.UUID()
	i := &Instance{
		Service: sv.id, Index: index, Task: placement.TaskID(placement.InstanceID(sv.id, uuid), 0),
		Version: a.Version, Config: a.VersionInfo.LastConfigChange, Agent: instance.UnknownAgent, Host: host, Role: a.Role,
		State: mesos.TaskState_TASK_GONE_BY_OPERATOR.String(), Staged: now,
		Dormant: true, Lost: true, Spare: !a.IsGlobal() && index >= a.Instances, AgentMissing: true,
		ManualRestore: manual,
	}
	for _, path := range slices.Sorted(maps.Keys(placement.DeclaredVolumes(a))) {
		i.Volumes = append(i.Volumes, placement.Volume{Path: path})
	}
	if sv.volume != nil { // a node needs a valid ID to report that it has other data
		i.Spare, i.Volumes = false, sv.copyWithUUID(now, index, &placement.Node{}, uuid).Volumes
	}
	sv.index(i)
	bs.storeInstance(i)
}

// describeSearch returns "" unless a service or a tracked volume waits for a search.
func (bs *backupSchedule) describeSearch(sv *Service) string {
	r := bs.records[sv.id]
	if r == nil || !r.Searching || !sv.hasBackups() {
		return ""
	}
	return fmt.Sprintf("checking %s for existing backups: %s", sv.App.Backup.To, cmp.Or(sv.searchError(), "in progress"))
}

// failedSearch returns a verdict if a service cannot start because its store, or that of one of its group volumes, is
// unreadable. Otherwise it returns nil. An error that may pass gets placementGrace.
func (sv *Service) failedSearch(idle time.Duration) *Verdict {
	if sv.starts() == 0 {
		return nil
	}
	for _, owner := range append([]*Service{sv}, sv.trackedVolumes()...) {
		f := owner.searchFailure
		if owner.searchError() == "" || f.time.Before(sv.trial.progressed) { // a repeated deployment gets a new attempt
			continue
		}
		if f.permanent || idle >= placementGrace {
			to := f.backup.To
			cause := fmt.Sprintf("it does not start until %s has been checked for its backups: %s", to, f.cause)
			return &Verdict{Kind: FailureBackupStore, Cause: cause, Remedy: searchRemedy(to)}
		}
	}
	return nil
}

func searchRemedy(to string) string {
	if strings.HasPrefix(to, "s3://") {
		return "check the server and backup.secret, or correct backup.to; for a first deployment, create the bucket"
	}
	return fmt.Sprintf("if no node allows the directory, run `muster node settings set backups --node NODE "+
		"host_path_volumes=%s`, and list the node's other paths too; if it is missing, mount it or correct backup.to, "+
		"or for a first deployment run `mkdir -p %[1]s` on that node", to)
}

// refuseForSearch reports whether a service must not create volumes yet, and records why.
func (bs *backupSchedule) refuseForSearch(now time.Time, sv *Service, n *placement.Node) bool {
	why := bs.describeSearch(sv)
	return why != "" && sv.refuse(now, n.Agent, n.Host, why)
}

// The name of a backup has "-" for each unsafe character of its host, so it can stand for several hosts.

// resolveHosts assigns the backups that a search has found to the nodes that are about to get an instance of a
// global service. Other nodes must not affect it. Hosts that share a name each get a lost instance, once.
func (bs *backupSchedule) resolveHosts(now time.Time, sv *Service) {
	r := bs.records[sv.id]
	if r == nil || len(sv.placed.onAgent[instance.UnknownAgent])+len(r.FoundHosts) == 0 {
		return
	}
	found, hasVolume := map[string]*Instance{}, map[string]bool{}
	for _, i := range sv.sortedInstances() {
		if i.Agent == instance.UnknownAgent {
			found[backups.SafeHost(i.Host)] = i
		}
		hasVolume[i.Host] = hasVolume[i.Host] || i.Resident()
	}
	changed := false
	for _, m := range bs.agentTable.list() {
		name := backups.SafeHost(m.Host)
		i, shared := found[name], len(r.FoundHosts[name]) > 0
		if sv.global.waiting[m.Agent] == nil || i == nil && !shared || !r.AddFoundHost(m.Host) {
			continue
		}
		changed = true
		if shared && !hasVolume[m.Host] {
			bs.addLostInstance(now, sv, sv.unusedIndexes(1)[0], m.Host, true)
		}
		if i != nil {
			i.ManualRestore = i.ManualRestore || shared
			if !shared {
				i.Host, hasVolume[name] = m.Host, name == m.Host
			}
			bs.storeInstance(i)
		}
	}
	if changed {
		bs.changed[sv.id], sv.global.predecessors = true, sv.predecessors()
		bs.store(sv.id)
	}
}
