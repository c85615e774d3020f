package services

import (
	"slices"
	"time"

	"muster/node/frameworks/services/instance"
	"muster/node/frameworks/services/protection"
	"muster/node/volumes/backups"
)

// This file finds the volumes that one archive holds: all that are connected by common writers, whether or not they
// have standby copies or backups.

// ErrLoadingJobs means that a new leader does not know yet which jobs use group volumes.
var ErrLoadingJobs error = &StateError{"the leader is loading the jobs: try again"}

// IndexWriters brings the writers and the live copies of all volumes up to date, or returns ErrLoadingJobs.
func (s *Scheduler) IndexWriters(now time.Time) error {
	s.pollTrackedVolumes()
	s.Tick(now)
	if s.volumeIndex.jobsVersion == 0 {
		return ErrLoadingJobs
	}
	return nil
}

// WriterVolumeIDs returns the IDs of the volumes that a service or a group volume stands for, and of all that their
// definitions connect with them. It returns nil if there are fewer than two. They need not exist yet.
func (s *Scheduler) WriterVolumeIDs(id string) []string {
	ids := []string{id}
	for n := 0; n < len(ids); n++ {
		for _, u := range s.writersAt(ids[n], nil) {
			for _, other := range u.writtenIDs() {
				if !slices.Contains(ids, other) {
					ids = append(ids, other)
				}
			}
		}
	}
	if a := s.App(id); a != nil && !a.IsResident() {
		ids = ids[1:]
	}
	if len(ids) < 2 {
		return nil
	}
	return ids
}

// writtenIDs returns the IDs of a user's persistent volumes, and of the group volumes to which it writes.
func (u volumeUser) writtenIDs() (ids []string) {
	if u.hasPersistentVolumes() {
		ids = append(ids, u.service.id)
	}
	for _, m := range u.writtenMounts() {
		ids = append(ids, GroupVolumeID(u.group, m.Name))
	}
	return ids
}

// SharesArchive reports whether the scheduled backups of a BackupSet are written to one archive.
func (s *Scheduler) SharesArchive(set []BackupStatus) bool {
	if len(set) < 2 {
		return false
	}
	first := set[0]
	return !slices.ContainsFunc(set[1:], func(b BackupStatus) bool {
		return b.Backup.To != first.Backup.To || b.Backup.Secret != first.Backup.Secret ||
			b.Backup.KeySecret != first.Backup.KeySecret || !s.CanReference(b.VolumeSet, first.VolumeSet)
	})
}

// CanReference reports whether the names of two sets of volumes are short enough to list the archive of the first part
// among the backups of another.
func (s *Scheduler) CanReference(part, first VolumeSet) bool {
	backupOf := func(v VolumeSet) backups.Backup {
		return backups.Backup{Service: v.Service, Index: v.Index, Node: s.BackupQuery(v.Service, v.Index).Node}
	}
	return backups.CanReference(backupOf(part), backupOf(first))
}

// IndexOnHost returns the index with which a request selects the data of a service or a tracked volume on a host.
func (s *Scheduler) IndexOnHost(id, host string) (*int, error) {
	if sv := s.services[id]; sv != nil && sv.App != nil {
		for _, i := range sv.indexOwner().sortedInstances() {
			if i.Host == host {
				return new(i.Index), nil
			}
		}
	}
	return nil, invalid("/host", "%s has no data on %.100q: see `muster volume list`", id, host)
}

// writerVolumes returns the volumes that a request names, followed by the tracked ones with a common writer.
func (s *Scheduler) writerVolumes(id string, index *int) ([]volumeRef, error) {
	set, err := s.requestedVolumes(MoveRequest{Kind: protection.Restore, Service: id, Index: index, wholeService: true})
	if err != nil {
		return nil, err
	}
	if set == nil {
		n, err := s.IndexOf(id, index)
		if err != nil {
			return nil, err
		}
		set = []volumeRef{{s.services[id], n}}
	}

	for n := 0; n < len(set); n++ {
		for _, other := range set[n].withCommonWriter() {
			if !slices.Contains(set, other) {
				set = append(set, other)
			}
		}
	}
	return set, nil
}

// RestoreTargets returns the volumes that an archive may replace, beginning with the named ones. It includes those that
// do not exist yet, as in a new cluster.
func (s *Scheduler) RestoreTargets(id string, index *int) (targets []RestorePart, _ error) {
	ids := s.WriterVolumeIDs(id)
	if len(ids) > 0 && len(s.services[ids[0]].Instances) == 0 {
		id = ids[0] // a service stands only for group volumes that have data
	}
	set, err := s.writerVolumes(id, index)
	if err != nil {
		return nil, err
	}

	for _, other := range ids {
		sv := s.services[other]
		if slices.ContainsFunc(set, func(v volumeRef) bool { return v.sv == sv }) {
			continue
		}
		switch existing := sv.sortedInstances(); {
		case len(existing) == 0:
			set = append(set, volumeRef{sv, 0})
		case len(existing) == 1 && (set[0].instance() == nil || !existing[0].Resident()):
			set = append(set, volumeRef{sv, existing[0].Index})
		}
	}
	for _, v := range set {
		targets = append(targets, RestorePart{Service: v.sv.id, Index: v.index})
	}
	return targets, nil
}

// BackupSources describes the volumes that a manual backup should hold.
type BackupSources struct {
	Volumes []VolumeSet // in any state, beginning with the named ones
	Pending bool        // a node is about to confirm one of Volumes
}

// BackupSources returns the volumes with data that have a writer in common with those of a request.
func (s *Scheduler) BackupSources(id string, index *int) (found BackupSources, _ error) {
	set, err := s.writerVolumes(id, index)
	if err != nil {
		return found, err
	}
	if set[0].instance() == nil {
		_, err := s.VolumesAt(set[0].sv.id, &set[0].index)
		return found, err
	}

	isOffline := s.backups.offlineCheck()
	for n, v := range set {
		i := v.instance()
		unconfirmed := i.VolumePhase() == instance.Provisional
		if n > 0 && unconfirmed && v.sv.volume == nil { // no task has started on it
			continue
		}
		found.Volumes = append(found.Volumes, volumeSetOf(i))
		if unconfirmed && v.sv.volume != nil && !isOffline(i) {
			a := v.sv.volume.arrangements[i.ID()]
			found.Pending = found.Pending || a == nil || a.problem == ""
		}
	}
	return found, nil
}

// CopiesOfInstant returns a standby or retained copy, followed by those that its node has of the writer's other volumes
// from the same instant. It also returns the names of the volumes that have no such copy.
func (s *Scheduler) CopiesOfInstant(named VolumeSet) (copies []VolumeSet, lacking []string) {
	copies = []VolumeSet{named}
	for _, id := range s.WriterVolumeIDs(named.Service) {
		var candidates []VolumeSet
		if sv := s.services[id]; sv != nil && !named.AsOf.IsZero() {
			candidates = sv.unusedCopies()
		}
		for _, c := range candidates {
			c.Agent = s.currentAgent(c.record)
			isCovered := slices.ContainsFunc(copies, func(o VolumeSet) bool { return o.Service == id && o.CopyOf == c.CopyOf })
			if !isCovered && c.SharesInstantWith(named) && c.IsPassive() == named.IsPassive() {
				copies = append(copies, c)
			}
		}
		if !slices.ContainsFunc(copies, func(c VolumeSet) bool { return c.Service == id }) {
			lacking = append(lacking, s.PlainNames(id))
		}
	}
	return copies, lacking
}
