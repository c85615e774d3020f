package storage

import (
	"maps"
	"slices"
	"time"

	"muster/node/frameworks/definition"
	"muster/node/volumes/backups"
)

// This file finds the volumes that one archive holds: all that are connected by common writers, whether or not they
// have standby copies or backups.

// ErrLoadingJobs means that a new leader does not know yet which jobs use group volumes.
var ErrLoadingJobs error = &definition.StateError{Message: "the leader is loading the jobs: try again"}

// IndexWriters brings the writers and the live copies of all volumes up to date, or returns ErrLoadingJobs.
func (cat *Catalog) IndexWriters(now time.Time) error {
	cat.pollTrackedVolumes()
	cat.scheduler.Tick(now)
	if cat.volumeIndex.jobsVersion == 0 {
		return ErrLoadingJobs
	}
	return nil
}

// WriterVolumeIDs returns the IDs of the volumes that a service or a group volume stands for, and of all that their
// definitions connect with them. It returns nil if there are fewer than two. They need not exist yet.
func (cat *core) WriterVolumeIDs(id string) []string {
	ids := []string{id}
	for n := 0; n < len(ids); n++ {
		for _, u := range cat.writersAt(ids[n], nil) {
			for _, other := range u.writtenIDs() {
				if !slices.Contains(ids, other) {
					ids = append(ids, other)
				}
			}
		}
	}
	if a := cat.definitionOf(id); a != nil && !a.IsResident() {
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
func (cat *Catalog) SharesArchive(set []BackupStatus) bool {
	if len(set) < 2 {
		return false
	}
	first := set[0]
	return !slices.ContainsFunc(set[1:], func(b BackupStatus) bool {
		return b.Backup.To != first.Backup.To || b.Backup.Secret != first.Backup.Secret ||
			b.Backup.KeySecret != first.Backup.KeySecret || !cat.CanReference(b.VolumeSet, first.VolumeSet)
	})
}

// CanReference reports whether the names of two sets of volumes are short enough to list the archive of the first part
// among the backups of another.
func (cat *Catalog) CanReference(part, first VolumeSet) bool {
	backupOf := func(v VolumeSet) backups.Backup {
		return backups.Backup{Service: v.Service, Index: v.Index, Node: cat.BackupQuery(v.Service, v.Index).Node}
	}
	return backups.CanReference(backupOf(part), backupOf(first))
}

// IndexOnHost returns the index with which a request selects the data of a service or a tracked volume on a host.
func (cat *Catalog) IndexOnHost(id, host string) (*int, error) {
	if vol := cat.volumes[id]; vol != nil && vol.latest() != nil {
		hosts := vol.indexOwner().hostsByIndex()
		for _, index := range slices.Sorted(maps.Keys(hosts)) {
			if hosts[index] == host {
				return &index, nil
			}
		}
	}
	return nil, invalid("/host", "%s has no data on %.100q: see `muster volume list`", id, host)
}

// writerVolumes returns the volumes that a request names, followed by the tracked ones with a common writer.
func (cat *Catalog) writerVolumes(id string, index *int) ([]volumeRef, error) {
	set, err := cat.requestedVolumes(MoveRequest{Kind: Restore, Service: id, Index: index, wholeService: true})
	if err != nil {
		return nil, err
	}
	if set == nil {
		n, err := cat.IndexOf(id, index)
		if err != nil {
			return nil, err
		}
		set = []volumeRef{{cat.volumes[id], n}}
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
func (cat *Catalog) RestoreTargets(id string, index *int) (targets []RestorePart, _ error) {
	ids := cat.WriterVolumeIDs(id)
	if len(ids) > 0 && len(cat.volumes[ids[0]].hostsByIndex()) == 0 {
		id = ids[0] // a service stands only for group volumes that have data
	}
	set, err := cat.writerVolumes(id, index)
	if err != nil {
		return nil, err
	}

	for _, other := range ids {
		vol := cat.volumes[other]
		if slices.ContainsFunc(set, func(v volumeRef) bool { return v.vol == vol }) {
			continue
		}
		switch existing := slices.Collect(maps.Keys(vol.hostsByIndex())); {
		case len(existing) == 0:
			set = append(set, volumeRef{vol, 0})
		case len(existing) == 1 && (set[0].live() == nil || vol.liveAt(existing[0]) == nil):
			set = append(set, volumeRef{vol, existing[0]})
		}
	}
	for _, v := range set {
		targets = append(targets, RestorePart{Service: v.vol.id, Index: v.index})
	}
	return targets, nil
}

// BackupSources describes the volumes that a manual backup should hold.
type BackupSources struct {
	Volumes []VolumeSet // in any state, beginning with the named ones
	Pending bool        // a node is about to confirm one of Volumes
}

// BackupSources returns the volumes with data that have a writer in common with those of a request.
func (cat *Catalog) BackupSources(id string, index *int) (found BackupSources, _ error) {
	set, err := cat.writerVolumes(id, index)
	if err != nil {
		return found, err
	}
	if set[0].live() == nil {
		_, err := cat.VolumesAt(set[0].vol.id, &set[0].index)
		return found, err
	}

	isOffline := cat.backups.offlineCheck()
	for n, v := range set {
		live := v.live()
		unconfirmed := live.IsProvisional()
		if n > 0 && unconfirmed && v.vol.group == nil { // no task has started on it
			continue
		}
		found.Volumes = append(found.Volumes, volumeSetOf(live))
		if unconfirmed && v.vol.group != nil && !isOffline(live) {
			a := v.vol.group.arrangements[live.ID()]
			found.Pending = found.Pending || a == nil || a.problem == ""
		}
	}
	return found, nil
}

// CopiesOfInstant returns a standby or retained copy, followed by those that its node has of the writer's other volumes
// from the same instant. It also returns the names of the volumes that have no such copy.
func (cat *Catalog) CopiesOfInstant(named VolumeSet) (copies []VolumeSet, lacking []string) {
	copies = []VolumeSet{named}
	for _, id := range cat.WriterVolumeIDs(named.Service) {
		var candidates []VolumeSet
		if vol := cat.volumes[id]; vol != nil && !named.AsOf.IsZero() {
			candidates = vol.unusedCopies()
		}
		for _, c := range candidates {
			c.Agent = cat.currentAgent(c.record)
			isCovered := slices.ContainsFunc(copies, func(o VolumeSet) bool { return o.Service == id && o.CopyOf == c.CopyOf })
			if !isCovered && c.SharesInstantWith(named) && c.IsPassive() == named.IsPassive() {
				copies = append(copies, c)
			}
		}
		if !slices.ContainsFunc(copies, func(c VolumeSet) bool { return c.Service == id }) {
			lacking = append(lacking, cat.PlainNames(id))
		}
	}
	return copies, lacking
}
