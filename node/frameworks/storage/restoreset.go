package storage

import (
	"fmt"
	"path"
	"slices"

	"muster/node/frameworks/definition"
)

// This file finds the volumes that a restore has to replace together, and those that it leaves as they are. Unlike
// writesets.go, it includes the volumes that a writer has on other nodes.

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
func (cat *Catalog) RestoreSet(service string, index *int) ([]RestorePart, error) {
	request := MoveRequest{Kind: Restore, Service: service, Index: index, wholeService: true}
	set, err := cat.requestedVolumes(request)
	if err != nil || len(set) == 0 || (set[0].vol.id == service && !set[0].vol.hasBackups()) {
		return nil, err
	}
	set = slices.DeleteFunc(set, func(v volumeRef) bool { return !v.vol.hasBackups() })

	var parts []RestorePart
	for n := 0; n < len(set); n++ {
		v := set[n]
		parts = append(parts, RestorePart{Service: v.vol.id, Index: v.index})
		for _, other := range v.withCommonWriter() {
			if other.vol.hasBackups() && sameSchedule(other.vol.latest().Backup, v.vol.latest().Backup) &&
				!slices.Contains(set, other) {
				set = append(set, other)
			}
		}
	}
	return parts, nil
}

// withCommonWriter returns the persistent and tracked volumes that the writers of v use together with it.
func (v volumeRef) withCommonWriter() (found []volumeRef) {
	own := v.live()
	if own == nil {
		return nil
	}
	for _, u := range v.vol.writersAt(v.vol.id, own) {
		for _, other := range v.vol.trackedAmong(u.group, u.writtenMounts()) {
			for _, live := range other.liveCopies() {
				if live.Host == own.Host || (other.bindsUsers() && other.onlyCopy() == live) {
					found = append(found, volumeRef{other, live.Index})
				}
			}
		}
		if v.vol.group == nil || !u.hasPersistentVolumes() {
			continue
		}
		for _, live := range u.service.liveCopies() {
			isBound := v.vol.bindsUsers() || live.Host == own.Host
			if u.service.liveAt(live.Index) == live && u.writesTo(live, own.Host) && isBound {
				found = append(found, volumeRef{u.service, live.Index})
			}
		}
	}
	return found
}

// writesTo reports whether a user writes to one of its live copies together with a group volume on a host, or will when it
// starts on a spare again. A global service does that when a node returns, and any other when it is scaled up. A stopped
// service prefers the spares that are already on the host.
func (u volumeUser) writesTo(c *Copy, host string) bool {
	switch {
	case !c.isSpare():
		return true
	case c.isDisplaced() || u.service.latest() == nil:
		return false
	case u.service.latest().IsGlobal():
		inUse := func(other *Copy) bool { return !other.isSpare() }
		return !u.service.displaced(c) && !slices.ContainsFunc(u.service.live.OnAgent[c.Agent], inUse)
	}
	isLocal := func(live *Copy) bool { return live.Host == host && !live.isDisplaced() }
	return isLocal(c) || (!u.isActive() && !slices.ContainsFunc(u.service.liveCopies(), isLocal))
}

// writersAt returns the services and jobs that write to the volumes with an ID. A copy, which may be nil, limits them
// to those that may use it.
func (cat *core) writersAt(id string, live *Copy) []volumeUser {
	vol := cat.volumes[id]
	if vol != nil && vol.group == nil {
		return []volumeUser{{group: path.Dir(id), app: vol.latest(), mounts: vol.GroupMounts(), service: vol}}
	}
	users := slices.Clone(cat.volumeIndex.users[id])
	if vol != nil {
		users = vol.usersAt(live)
	}
	return slices.DeleteFunc(users, func(u volumeUser) bool { return !u.IsWritten() })
}

func (u volumeUser) writtenMounts() []definition.GroupMount {
	return slices.DeleteFunc(slices.Clone(u.mounts), func(m definition.GroupMount) bool { return !m.IsWritten() })
}

func (u volumeUser) hasPersistentVolumes() bool {
	return u.service != nil && u.service.latest() != nil && u.service.latest().IsResident()
}

// isActive reports whether the user is a service that would start again after a restore.
func (u volumeUser) isActive() bool {
	return u.service != nil && u.service.latest() != nil &&
		(u.service.latest().IsGlobal() || u.service.latest().Instances > 0)
}

// Omission describes the volumes that keep their data in a restore, although their writers use restored ones too.
type Omission struct {
	Volumes []string // their names, sorted
	// Instances has those among them that are further instances of a restored service.
	Instances []RestorePart
	// AtRisk has the IDs of the services that the restore would start on both restored data and other data of a
	// volume with standby copies or backups. That includes a lost volume, which a second request would restore.
	// The ID of a claim's volume stands for its pods.
	AtRisk []string
}

// RestoreOmission returns the volumes that a restore omits.
func (cat *Catalog) RestoreOmission(r MoveRequest) (Omission, error) {
	restored, err := cat.requestedVolumes(r)
	if err != nil {
		return Omission{}, err
	}
	if restored == nil {
		index, err := cat.IndexOf(r.Service, r.Index)
		if err != nil {
			return Omission{}, err
		}
		restored = []volumeRef{{cat.volumes[r.Service], index}}
	}

	var ids []string
	var writers []volumeUser
	for _, v := range restored {
		ids = append(ids, v.vol.id)
		writers = append(writers, cat.writersAt(v.vol.id, v.live())...)
	}
	o := cat.omissionOf(ids, writers)
	o.addInstances(restored)
	return o, nil
}

// addInstances adds the other instances of restored services that write to a restored group volume.
func (o *Omission) addInstances(restored []volumeRef) {
	for _, v := range restored {
		for _, other := range v.withCommonWriter() {
			part := RestorePart{Service: other.vol.id, Index: other.index}
			isSameService := func(r volumeRef) bool { return r.vol == other.vol }
			if other.vol.group != nil || other.live().IsProvisional() || slices.Contains(restored, other) ||
				!slices.ContainsFunc(restored, isSameService) || slices.Contains(o.Instances, part) {
				continue
			}

			o.Instances = append(o.Instances, part)
			o.Volumes = append(o.Volumes, fmt.Sprintf("instance %d of %s", part.Index, part.Service))
			if other.vol.isCaptured() && (volumeUser{service: other.vol}).isActive() {
				o.AtRisk = append(o.AtRisk, part.Service)
			}
		}
	}
	slices.Sort(o.Volumes)
	slices.Sort(o.AtRisk)
	o.AtRisk = slices.Compact(o.AtRisk)
}

// OtherVolumesOfWriters returns the names of the other volumes of a group volume's writers. It need not be tracked.
func (cat *Catalog) OtherVolumesOfWriters(id string) []string {
	return cat.omissionOf([]string{id}, cat.writersAt(id, nil)).Volumes
}

func (cat *Catalog) omissionOf(restored []string, writers []volumeUser) (o Omission) {
	for _, u := range writers {
		for _, id := range u.writtenIDs() {
			if slices.Contains(restored, id) {
				continue
			}
			o.Volumes = append(o.Volumes, cat.PlainNames(id))
			switch vol := cat.volumes[id]; {
			case vol == nil || !vol.isCaptured():
				continue
			case u.claim != nil:
				o.AtRisk = append(o.AtRisk, GroupVolumeID(u.group, u.Name))
			case u.isActive():
				o.AtRisk = append(o.AtRisk, u.service.id)
			}
		}
	}
	slices.Sort(o.Volumes)
	slices.Sort(o.AtRisk)
	return Omission{Volumes: slices.Compact(o.Volumes), AtRisk: slices.Compact(o.AtRisk)}
}
