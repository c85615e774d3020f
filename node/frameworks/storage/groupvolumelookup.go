package storage

import (
	"path"
	"strings"

	"muster/node/frameworks/placement"
	"muster/offers/extension/claimvolume"
)

// This file resolves the names of group volumes, and describes them for the API.

// VolumeID returns the ID for a name, which may be a service's, the path of a group volume that has users, or the name
// of a claim's volume.
func (cat *Catalog) VolumeID(name string) string {
	if _, err := cat.definedVolume(name); err == nil {
		return name
	}
	ofClaim := GroupVolumeID(claimvolume.Group, strings.TrimPrefix(name, "/"))
	if IsClaimVolume(ofClaim) && cat.volumeIndex.tracked[ofClaim] != nil {
		return ofClaim
	}
	for group := path.Dir(name); ; group = path.Dir(group) {
		id := GroupVolumeID(group, name[len(path.Clean(group+"/x"))-1:])
		if cat.volumeIndex.tracked[id] != nil || cat.volumeIndex.users[id] != nil {
			return id
		}
		if group == "/" || group == "." {
			return name
		}
	}
}

// RelatedIDs returns an ID with those of the tracked volumes that its service mounts. With companions, it adds those of
// all volumes that move with them.
func (cat *Catalog) RelatedIDs(id string, companions bool) map[string]bool {
	ids, vol := map[string]bool{id: true}, cat.volumes[id]
	if vol == nil {
		return ids
	}
	var refs []volumeRef
	for _, v := range append(vol.trackedVolumes(), vol) {
		ids[v.id] = true
		if companions && v.group != nil && v.onlyCopy() != nil {
			refs = append(refs, volumeRef{v, v.onlyCopy().Index})
		}
	}
	for _, v := range withCompanions(refs...) {
		ids[v.vol.id] = true
	}
	return ids
}

// describeGroupCopy completes a VolumeSet if it is a copy of a group volume.
func (cat *Catalog) describeGroupCopy(v VolumeSet) VolumeSet {
	if !IsGroupVolume(v.Service) {
		return v
	}
	v.GroupVolume = GroupVolumePath(v.Service)
	for _, u := range cat.volumeIndex.users[v.Service] {
		v.Shared = v.Shared || u.Shared
		if u.service != nil && v.Index >= 0 {
			v.Users = append(v.Users, u.service.id)
		}
	}
	if vol := cat.volumeIndex.tracked[v.Service]; vol != nil {
		v.PerNode = vol.group.PerNode
		if v.State == Waiting && vol.MayMount(v.Index) == (Hold{}) {
			v.State = InUse
		}
	}
	return v
}

// JobVolumeUsers returns the definitions of the jobs that mount group volumes.
func (cat *Catalog) JobVolumeUsers() placement.Workloads {
	all := placement.Workloads{}
	jobs, _ := cat.policy.GroupVolumes.JobsSince(0)
	for _, j := range jobs {
		all[j.App.ID] = append(all[j.App.ID], j.App)
	}
	return all
}

// GroupVolumeOf returns the group and the name of a volume that is tracked or has users. The name is "" for any other
// ID.
func (cat *Catalog) GroupVolumeOf(id string) (group, name string) {
	if vol := cat.volumeIndex.tracked[id]; vol != nil {
		return vol.group.Group, vol.group.Name
	}
	if users := cat.volumeIndex.users[id]; len(users) > 0 {
		return users[0].group, users[0].Name
	}
	return "", ""
}
