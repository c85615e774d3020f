package services

import (
	"path"

	"muster/node/frameworks/placement"
)

// This file resolves the names of group volumes, and describes them for the API.

// VolumeID returns the ID for a name, which may be a service's, or the path of a group volume that has users.
func (s *Scheduler) VolumeID(name string) string {
	if s.services[name] != nil {
		return name
	}
	for group := path.Dir(name); ; group = path.Dir(group) {
		id := GroupVolumeID(group, name[len(path.Clean(group+"/x"))-1:])
		if s.services[id] != nil || s.volumeIndex.users[id] != nil {
			return id
		}
		if group == "/" || group == "." {
			return name
		}
	}
}

// RelatedIDs returns an ID with those of the tracked volumes that its service mounts. With companions, it adds those of
// all volumes that move with them.
func (s *Scheduler) RelatedIDs(id string, companions bool) map[string]bool {
	ids, sv := map[string]bool{id: true}, s.services[id]
	if sv == nil {
		return ids
	}
	var refs []volumeRef
	for _, v := range append(sv.trackedVolumes(), sv) {
		if ids[v.id] = true; companions && v.volume != nil && v.onlyCopy() != nil {
			refs = append(refs, volumeRef{v, v.onlyCopy().Index})
		}
	}
	for _, v := range withCompanions(refs...) {
		ids[v.sv.id] = true
	}
	return ids
}

// describeGroupCopy completes a VolumeSet if it is a copy of a group volume.
func (s *Scheduler) describeGroupCopy(v VolumeSet) VolumeSet {
	if !isGroupVolume(v.Service) {
		return v
	}
	v.GroupVolume = GroupVolumePath(v.Service)
	for _, u := range s.volumeIndex.users[v.Service] {
		if v.Shared = v.Shared || u.Shared; u.service != nil && v.Index >= 0 {
			v.Users = append(v.Users, u.service.id)
		}
	}
	if sv := s.services[v.Service]; sv != nil {
		if v.PerNode = sv.volume.PerNode; v.State == Waiting && sv.whyUnusable(v.record) == "" {
			v.State = InUse
		}
	}
	return v
}

// JobVolumeUsers returns the definitions of the jobs that mount group volumes.
func (s *Scheduler) JobVolumeUsers() placement.Workloads {
	all := placement.Workloads{}
	jobs, _ := s.policy.GroupVolumes.JobsSince(0)
	for _, j := range jobs {
		all[j.App.ID] = append(all[j.App.ID], j.App)
	}
	return all
}

// GroupVolumeOf returns the group and the name of a volume that is tracked or has users. The name is "" for any other
// ID.
func (s *Scheduler) GroupVolumeOf(id string) (group, name string) {
	if sv := s.volumeIndex.tracked[id]; sv != nil {
		return sv.volume.Group, sv.volume.Name
	}
	if users := s.volumeIndex.users[id]; len(users) > 0 {
		return users[0].group, users[0].Name
	}
	return "", ""
}
