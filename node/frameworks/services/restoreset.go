package services

import (
	"maps"
	"path"
	"slices"

	"muster/node/frameworks/definition"
	"muster/node/frameworks/services/protection"
)

// This file finds the volumes that a restore has to replace together, and those that it leaves as they are. Unlike
// writesets.go, it includes the volumes of stopped services and lost nodes.

// RestorePart is one of the volumes that a restore replaces together.
type RestorePart struct {
	Service string
	Index   int
	Archive string // see Move
	Secret  string
	Copy    string // replaces Archive in an Attachment
}

// RestoreSet returns the volumes that a service or a group volume stands for, followed by all that have a writer and a
// backup schedule in common with them. It returns none if no group volume is involved, or if the named volumes have no
// scheduled backups. The caller chooses the archives.
func (s *Scheduler) RestoreSet(service string, index *int) ([]RestorePart, error) {
	request := MoveRequest{Kind: protection.Restore, Service: service, Index: index, wholeService: true}
	set, err := s.requestedVolumes(request)
	if err != nil || len(set) == 0 || set[0].sv.id == service && !set[0].sv.hasBackups() {
		return nil, err
	}
	set = slices.DeleteFunc(set, func(v volumeRef) bool { return !v.sv.hasBackups() })

	var parts []RestorePart
	for n := 0; n < len(set); n++ {
		v := set[n]
		parts = append(parts, RestorePart{Service: v.sv.id, Index: v.index})
		for _, other := range v.withCommonWriter() {
			if other.sv.hasBackups() && sameSchedule(other.sv.App.Backup, v.sv.App.Backup) && !slices.Contains(set, other) {
				set = append(set, other)
			}
		}
	}
	return parts, nil
}

// withCommonWriter returns the persistent and tracked volumes that the writers of v use together with it.
func (v volumeRef) withCommonWriter() (found []volumeRef) {
	own := v.instance()
	if own == nil {
		return nil
	}
	for _, u := range v.sv.writersAt(v.sv.id, own) {
		for _, other := range v.sv.trackedAmong(u.group, u.writtenMounts()) {
			for _, i := range other.sortedInstances() {
				if i.Host == own.Host || other.bindsUsers() && other.onlyCopy() == i {
					found = append(found, volumeRef{other, i.Index})
				}
			}
		}
		if v.sv.volume == nil || !u.hasPersistentVolumes() {
			continue
		}
		for _, i := range u.service.sortedInstances() {
			inUse := !i.Spare || u.wouldResumeOn(i, own.Host)
			if u.service.residentAt(i.Index) == i && inUse && (v.sv.bindsUsers() || i.Host == own.Host) {
				found = append(found, volumeRef{u.service, i.Index})
			}
		}
	}
	return found
}

// wouldResumeOn reports whether a service is stopped, which makes all its volumes spare, and would use one of them with
// a group volume on a host. It prefers those that are already there.
func (u volumeUser) wouldResumeOn(spare *Instance, host string) bool {
	if u.isActive() || spare.IsDisplaced() {
		return false
	}
	isLocal := func(i *Instance) bool { return i.Resident() && i.Host == host && !i.IsDisplaced() }
	return isLocal(spare) || !slices.ContainsFunc(slices.Collect(maps.Values(u.service.Instances)), isLocal)
}

// writersAt returns the services and jobs that write to the volumes with an ID. A copy, which may be nil, limits them
// to those that may use it.
func (s *state) writersAt(id string, i *Instance) []volumeUser {
	sv := s.services[id]
	if sv != nil && sv.volume == nil {
		return []volumeUser{{group: path.Dir(id), app: sv.App, mounts: sv.groupMounts(), service: sv}}
	}
	users := slices.Clone(s.volumeIndex.users[id])
	if sv != nil {
		users = sv.usersAt(i)
	}
	return slices.DeleteFunc(users, func(u volumeUser) bool { return !u.IsWritten() })
}

func (u volumeUser) writtenMounts() []definition.GroupMount {
	return slices.DeleteFunc(slices.Clone(u.mounts), func(m definition.GroupMount) bool { return !m.IsWritten() })
}

func (u volumeUser) hasPersistentVolumes() bool {
	return u.service != nil && u.service.App != nil && u.service.App.IsResident()
}

// isActive reports whether the user is a service that would start again after a restore.
func (u volumeUser) isActive() bool {
	return u.service != nil && u.service.App != nil && (u.service.App.IsGlobal() || u.service.App.Instances > 0)
}

// Omission describes the volumes that keep their data in a restore, although their writers use restored ones too.
type Omission struct {
	Volumes []string // their names, sorted
	// AtRisk has the IDs of the services that the restore would start on both restored data and other data of a
	// volume with standby copies or backups. That includes a lost volume, which a second request would restore.
	AtRisk []string
}

// RestoreOmission returns the volumes that a restore omits.
func (s *Scheduler) RestoreOmission(r MoveRequest) (Omission, error) {
	restored, err := s.requestedVolumes(r)
	if err != nil {
		return Omission{}, err
	}
	if restored == nil {
		index, err := s.IndexOf(r.Service, r.Index)
		if err != nil {
			return Omission{}, err
		}
		restored = []volumeRef{{s.services[r.Service], index}}
	}

	var ids []string
	var writers []volumeUser
	for _, v := range restored {
		ids = append(ids, v.sv.id)
		writers = append(writers, s.writersAt(v.sv.id, v.instance())...)
	}
	return s.omissionOf(ids, writers), nil
}

// OtherVolumesOfWriters returns the names of the other volumes of a group volume's writers. It need not be tracked.
func (s *Scheduler) OtherVolumesOfWriters(id string) []string {
	return s.omissionOf([]string{id}, s.writersAt(id, nil)).Volumes
}

func (s *Scheduler) omissionOf(restored []string, writers []volumeUser) (o Omission) {
	for _, u := range writers {
		for _, id := range u.writtenIDs() {
			if slices.Contains(restored, id) {
				continue
			}
			o.Volumes = append(o.Volumes, s.PlainNames(id))
			if sv := s.services[id]; sv != nil && (sv.hasBackups() || sv.wantsStandby()) && u.isActive() {
				o.AtRisk = append(o.AtRisk, u.service.id)
			}
		}
	}
	slices.Sort(o.Volumes)
	slices.Sort(o.AtRisk)
	return Omission{Volumes: slices.Compact(o.Volumes), AtRisk: slices.Compact(o.AtRisk)}
}
