package storage

import (
	"maps"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strings"

	"muster/node/frameworks/agents"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/instance"
	"muster/node/frameworks/placement"
	"muster/node/frameworks/runner/driver"
	"muster/node/secrets/catalog"
	"muster/offers/extension/claimvolume"
	"muster/offers/extension/composelabel"
)

// This file knows which services, jobs and claims use which group volumes.

// volumeIndex lists the users of all group volumes.
type volumeIndex struct {
	tracked map[string]*Volume      // by ID; see groupvolume.go
	users   map[string][]volumeUser // by the volume's ID; services come first, in the order of their IDs

	mounting    map[string][2]*definition.App // App and Active of the services that mount group volumes or share a network
	jobs        []placement.JobVolumes
	jobsVersion int  // 0 until the jobs have loaded
	stale       bool // users must be rebuilt
	poll        driver.Ticker

	claims        []placement.ClaimVolume
	claimsVersion int

	searched map[string]bool // the agents that have listed their copies, or false after a failure; see copylists.go
	skipped  map[string]bool // the agents for whose lists a user does not want to wait
}

// volumeUser is a service, a job or a Kubernetes claim that must run with a group volume.
type volumeUser struct {
	definition.GroupMount
	group   string
	app     *definition.App
	mounts  []definition.GroupMount // all that it must run with
	service *Volume                 // nil for a job or a claim
	job     placement.JobVolumes    // a claim has only Owner and Running
	claim   *placement.ClaimVolume  // nil for a service or a job
}

func (u volumeUser) equal(other volumeUser) bool {
	if u.claim != nil {
		return reflect.DeepEqual(u.claim, other.claim)
	}
	return u.app == other.app && u.GroupMount == other.GroupMount && slices.Equal(u.job.Running, other.job.Running) &&
		u.job.Proposed == other.job.Proposed
}

func (u volumeUser) consumer() catalog.Consumer {
	if u.service == nil {
		return u.job.Owner
	}
	return catalog.Consumer{Service: u.app.ID, Role: u.app.Role}
}

// isGlobal reports whether the user is a global service, which may be stopped.
func (u volumeUser) isGlobal() bool {
	return u.app.IsGlobal() || (u.service != nil && u.service.owner.WasGlobal())
}

// isGlobalReader reports whether the user runs on all nodes, whether or not they have a copy, and creates none.
// A Compose file chooses the scope of its volumes itself.
func (u volumeUser) isGlobalReader() bool {
	return u.isGlobal() && !u.Writable && !u.PerNode && !u.Shared
}

// boundUsers returns the users that need a copy of a volume. It omits global readers, unless all users are such readers
// or another global service gives each node a copy.
func (vol *Volume) boundUsers() []volumeUser {
	bound := slices.DeleteFunc(slices.Clone(vol.users()), volumeUser.isGlobalReader)
	if len(bound) == 0 || slices.ContainsFunc(bound, volumeUser.isGlobal) {
		return vol.users()
	}
	return bound
}

// protects reports whether the user's definition asks for standby copies or backups of the volume.
func (u volumeUser) protects() bool {
	return (u.app.Standby != nil && u.HoldsData()) || (u.app.Backup != nil && u.IsWritten())
}

// GroupVolumeID returns the ID under which the scheduler tracks a group volume, such as /shop/@uploads. Its
// manual backups have the same ID.
func GroupVolumeID(group, name string) string {
	return path.Join(group, "@"+strings.ReplaceAll(url.QueryEscape(name), "%2F", "@"))
}

// GroupVolumePath is the inverse of GroupVolumeID. It returns a path such as /shop/uploads, or "" for any other ID.
func GroupVolumePath(id string) string {
	name, err := url.QueryUnescape(strings.ReplaceAll(path.Base(id)[1:], "@", "/"))
	if err != nil || !IsGroupVolume(id) {
		return ""
	}
	return path.Join(path.Dir(id), name)
}

// IsGroupVolume reports whether an ID is a GroupVolumeID. That of a service cannot begin like this.
func IsGroupVolume(id string) bool { return path.Base(id)[0] == '@' }

// IndexUsers applies the changes of the jobs and claims, and of the services that are about to be reconciled.
func (cat *Catalog) IndexUsers(changed map[string]bool) {
	x := &cat.volumeIndex
	if jobs, version := cat.policy.GroupVolumes.JobsSince(x.jobsVersion); version != x.jobsVersion {
		x.jobs = jobs
		x.jobsVersion = version
		x.stale = true
	}
	if claims, version := cat.policy.GroupVolumes.ClaimsSince(x.claimsVersion); version != x.claimsVersion {
		x.claims = claims
		x.claimsVersion = version
		x.stale = true
	}
	for id := range changed {
		vol := cat.volumes[id]
		if vol == nil || vol.owner == nil || (vol.latest() == nil && len(vol.owner.AllInstances()) == 0) {
			x.setMounting(id, nil, nil)
			continue
		}
		x.setMounting(id, vol.latest(), vol.active())
		for _, v := range vol.trackedVolumes() {
			if v.live.Len() == 0 || slices.ContainsFunc(v.moves, isActive) { // the others are only polled
				cat.markChanged(v.id)
			}
		}
	}
	if x.stale {
		x.stale = false
		cat.rebuildVolumeUsers()
		cat.trackNewVolumes()
	}
}

func (x *volumeIndex) setMounting(id string, latest, active *definition.App) {
	old, known := x.mounting[id]
	mounts := func(a *definition.App) bool { return len(a.GroupMounts()) > 0 || networkOwner(a) != "" }
	switch next := [2]*definition.App{latest, active}; {
	case known && old == next:
	case mounts(latest) || mounts(active):
		setKey(&x.mounting, id, next)
		x.stale = true
	case known:
		delete(x.mounting, id)
		x.stale = true
	}
}

// networkOwner returns the ID of the service whose shared network a definition, which may be nil, is in, or "".
func networkOwner(a *definition.App) string {
	if a == nil || len(a.Labels) == 0 {
		return ""
	}
	switch o := composelabel.Parse(a.Labels); {
	case o.NetworkOf != "":
		return path.Join(path.Dir(a.ID), o.NetworkOf)
	case o.NetworkShared:
		return a.ID
	}
	return ""
}

// withMounts returns the mounts with those of more that have other names.
func withMounts(mounts, more []definition.GroupMount) []definition.GroupMount {
	for _, m := range more {
		if !slices.ContainsFunc(mounts, func(known definition.GroupMount) bool { return known.Name == m.Name }) {
			mounts = append(mounts, m)
		}
	}
	return mounts
}

func (cat *Catalog) rebuildVolumeUsers() {
	x, users := &cat.volumeIndex, map[string][]volumeUser{}
	add := func(u volumeUser) {
		u.group = path.Dir(u.app.ID)
		for _, u.GroupMount = range u.mounts {
			if !claimvolume.Is(u.group, u.Name) { // the node rejects such a mount
				id := GroupVolumeID(u.group, u.Name)
				users[id] = append(users[id], u)
			}
		}
	}
	ids, ofNetwork := slices.Sorted(maps.Keys(x.mounting)), map[string][]definition.GroupMount{}
	for _, id := range ids { // the containers of one network are on one node, so each depends on the volumes of all
		if a := x.mounting[id][0]; networkOwner(a) != "" {
			for _, m := range a.GroupMounts() {
				m.Writable = false
				if m.Shared {
					ofNetwork[networkOwner(a)] = withMounts(ofNetwork[networkOwner(a)], []definition.GroupMount{m})
				}
			}
		}
	}
	for _, id := range ids {
		vol := cat.volumes[id]
		latest, active := x.mounting[id][0], x.mounting[id][1]
		if vol == nil || vol.owner == nil {
			continue
		}
		mounts := withMounts(withMounts(latest.GroupMounts(), active.GroupMounts()), ofNetwork[networkOwner(latest)])
		if !slices.Equal(mounts, vol.mounts) {
			vol.mounts = mounts
			cat.markChanged(id)
		}
		if latest == nil {
			latest = active
		}
		add(volumeUser{app: latest, mounts: mounts, service: vol})
	}
	for _, j := range x.jobs {
		add(volumeUser{app: j.App, mounts: j.App.GroupMounts(), job: j})
	}
	for n, c := range x.claims {
		users[GroupVolumeID(claimvolume.Group, c.Name)] = []volumeUser{claimUser(&x.claims[n])}
	}
	for id := range x.tracked {
		if !slices.EqualFunc(users[id], x.users[id], volumeUser.equal) {
			cat.markChanged(id)
		}
	}
	x.users = users
}

// users returns the users of a tracked volume.
func (vol *Volume) users() []volumeUser { return vol.volumeIndex.users[vol.id] }

// GroupMounts returns the group volumes that a service must run with.
func (vol *Volume) GroupMounts() []definition.GroupMount {
	if _, mounting := vol.volumeIndex.mounting[vol.id]; !mounting {
		return nil
	}
	return vol.mounts
}

// trackedVolumes returns a service's group volumes. A mounted directory of volumes is not one.
func (vol *Volume) trackedVolumes() []*Volume {
	return vol.trackedAmong(path.Dir(vol.id), vol.GroupMounts())
}

func (cat *core) trackedAmong(group string, mounts []definition.GroupMount) (found []*Volume) {
	for _, m := range mounts {
		if v := cat.volumeIndex.tracked[GroupVolumeID(group, m.Name)]; v != nil {
			found = append(found, v)
		}
	}
	return found
}

// tasksOn returns the instances on an agent whose tasks have the volume, or may have it.
func (u volumeUser) tasksOn(agent string) []*instance.Instance {
	if u.service == nil {
		return nil
	}
	return slices.DeleteFunc(u.service.owner.InstancesOn(agent), func(i *instance.Instance) bool { return i.Dormant })
}

// mayRunOn reports whether a user may mount one of several copies.
func (u volumeUser) mayRunOn(live *Copy, nodes map[string]agents.Member) bool {
	m, known := nodes[live.Agent]
	return u.Shared || !known || placement.Matcher(u.app)(m.Node)
}

// usersAt returns the users of one of a tracked volume's copies. live may be nil.
func (vol *Volume) usersAt(live *Copy) []volumeUser {
	return slices.DeleteFunc(slices.Clone(vol.boundUsers()), func(u volumeUser) bool {
		return live != nil && vol.onlyCopy() == nil && !u.mayRunOn(live, vol.agents.ByID) &&
			len(u.tasksOn(live.Agent)) == 0
	})
}

// replaceVolumeHost records that the users' data has left a host. to is "" if the data is gone.
func (vol *Volume) replaceVolumeHost(from, to string) {
	if from != to {
		vol.scheduler.ReplaceHost(vol.group.Group, vol.group.Name, from, to)
	}
}

// hosts returns the host names on which a service has written to the volume before it was tracked.
func (u volumeUser) hosts() []string {
	if u.service == nil {
		return nil
	}
	return u.service.owner.HostsOf(u.Name)
}

// MountsFor returns the group volumes that a new definition of the service would have to run with.
func (vol *Volume) MountsFor(next *definition.App) []definition.GroupMount {
	if networkOwner(next) == "" {
		return next.GroupMounts()
	}
	return withMounts(next.GroupMounts(), vol.GroupMounts())
}
